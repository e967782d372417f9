package registry

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// wantsOwn reports whether the request asks only for a setting of the subject itself.
func (c *call) wantsOwn() bool { return c.subject != "" && !c.flag("defaultToGlobal") }

func (c *call) getConfig(ctx context.Context) (any, error) {
	all, err := c.read(ctx, rights.ReadSchemas)
	if err != nil {
		return nil, err
	}
	config, own := all.Config(c.subject)
	if !own && c.wantsOwn() {
		return nil, catalog.Errorf(catalog.NoOwnLevel, "subject %.300q has no level of compatibility of its own", c.subject)
	}
	return config, nil
}

// configFields are the settings that a request can set.
var configFields = []string{"compatibility", "normalize", "validateNewSchemas"}

func (c *call) setConfig(ctx context.Context) (any, error) {
	var body struct {
		Level     catalog.Level `json:"compatibility,omitempty"`
		Normalize *bool         `json:"normalize,omitempty"`
		Validate  *bool         `json:"validateNewSchemas,omitempty"`
	}
	if err := c.decodeSettings(&body, catalog.InvalidLevel, configFields...); err != nil {
		return nil, err
	}
	all, err := c.backend.Read(ctx)
	if err != nil {
		return nil, err
	}
	setsValue := body.Level != "" || body.Normalize != nil || body.Validate != nil
	q := wire.ChangeSchemas{Action: wire.SchemaSetConfig, Level: string(body.Level), Unset: c.unsetFields(all, setsValue)}
	// KafkaJS sets the level after the first version of a subject. A producer may not change the level, but may ask for the present one.
	onlyLevel := body.Normalize == nil && body.Validate == nil && len(q.Unset) == 0
	if config, _ := all.Config(c.subject); onlyLevel && config.Level() == body.Level && c.onlyProduces() {
		return body, nil
	}
	c.client.Arguments += fmt.Sprintf(" compatibility=%.50s", body.Level)
	if body.Normalize != nil {
		q.SetsNormalize = true
		q.Normalize = *body.Normalize
		c.client.Arguments += fmt.Sprintf(" normalize=%t", q.Normalize)
	}
	if body.Validate != nil {
		q.SetsValidate = true
		q.Validate = *body.Validate
		c.client.Arguments += fmt.Sprintf(" validateNewSchemas=%t", q.Validate)
	}
	if len(q.Unset) > 0 {
		c.client.Arguments += fmt.Sprintf(" unset=%.200s", strings.Join(q.Unset, ","))
	}
	_, err = c.change(ctx, rights.ConfigureSchemas, q)
	return body, err
}

// unsetFields returns the settings that a valid body removes. As in Confluent's registry, null removes a setting. So does any value for an
// unsupported setting from another registry's log, since decodeSettings accepts only empty ones.
//
// A removal needs a newer metadata version, so a removal that changes nothing is omitted. A request that sets no value keeps it, and so
// succeeds if it comes twice.
func (c *call) unsetFields(all *catalog.Catalog, setsValue bool) (unset []string) {
	var fields map[string]any
	_ = c.decode(&fields) // decodeSettings has checked the body
	for name, value := range fields {
		supported := slices.Contains(configFields, name)
		switch {
		case supported && value != nil:
			continue
		case name == "compatibility":
			name = "compatibilityLevel"
		case name == "compatibilityLevel": // some clients have one type for requests and answers, and send its empty field
			continue
		}
		if all.HasOwnSetting(c.subject, name) || supported && !setsValue {
			unset = append(unset, name)
		}
	}
	slices.Sort(unset)
	return unset
}

func (c *call) onlyProduces() bool {
	return c.subject != "" && c.client.As(rights.RegisterSchema).SeesSubject(c.subject) && !c.client.As(rights.ConfigureSchemas).SeesSubject(c.subject)
}

func (c *call) deleteConfig(ctx context.Context) (any, error) {
	all, err := c.read(ctx, rights.ConfigureSchemas)
	if err != nil {
		return nil, err
	}
	former, _ := all.Config(c.subject)
	_, err = c.backend.Change(ctx, &wire.ChangeSchemas{Action: wire.SchemaDeleteConfig, Subject: c.subject})
	return former, err
}

type modeBody struct {
	Mode catalog.Mode `json:"mode"`
}

func (c *call) getMode(ctx context.Context) (any, error) {
	all, err := c.read(ctx, rights.ReadSchemas)
	if err != nil {
		return nil, err
	}
	mode, own := all.Mode(c.subject)
	if !own && c.wantsOwn() {
		return nil, catalog.Errorf(catalog.NoOwnMode, "subject %.300q has no mode of its own", c.subject)
	}
	return modeBody{mode}, nil
}

func (c *call) setMode(ctx context.Context) (any, error) {
	var body modeBody
	if err := c.decodeSettings(&body, catalog.InvalidMode, "mode"); err != nil {
		return nil, err
	}
	mode, action := strings.ToUpper(string(body.Mode)), rights.ConfigureSchemas
	if catalog.Mode(mode) == catalog.Import {
		action = rights.ImportSchemas
	}
	c.client.Arguments += fmt.Sprintf(" mode=%.50s", mode)
	_, err := c.change(ctx, action, wire.ChangeSchemas{Action: wire.SchemaSetMode, Mode: mode, Force: c.flag("force")})
	return body, err
}

func (c *call) deleteMode(ctx context.Context) (any, error) {
	all, err := c.read(ctx, rights.ConfigureSchemas)
	if err != nil {
		return nil, err
	}
	if c.subject == "" && c.flag("recursive") {
		return nil, catalog.Errorf(catalog.NotPermitted, "this registry does not support recursive=true: delete the mode of each subject")
	}
	former, _ := all.Mode(c.subject)
	_, err = c.backend.Change(ctx, &wire.ChangeSchemas{Action: wire.SchemaDeleteMode, Subject: c.subject})
	return modeBody{former}, err
}

func (c *call) status(ctx context.Context) (any, error) {
	if err := c.check(rights.ReadSchemas); err != nil {
		return nil, err
	}
	return c.backend.Status(ctx)
}

func (c *call) takeOver(ctx context.Context) (any, error) {
	if err := c.check(rights.OwnSchemas); err != nil {
		return nil, err
	}
	return struct{}{}, c.backend.TakeOver(ctx, c.flag("force"))
}

func (c *call) release(ctx context.Context) (any, error) {
	if err := c.check(rights.OwnSchemas); err != nil {
		return nil, err
	}
	return struct{}{}, c.backend.Release(ctx)
}
