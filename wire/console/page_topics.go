package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// topicsPage lists the topics.
type topicsPage struct {
	frame
	Filter  string
	Sort    string
	Columns []column[wire.TopicReport]
	Topics  []*wire.TopicReport
	All     int  // all topics
	LeftOut int  // topics whose traffic is unknown, because there are too many
	Tiered  bool // the cluster has a tiered topic
	Pager   pager
	New     newTopic
}

var topicColumns = []column[wire.TopicReport]{
	{Key: "name", Name: "Name"},
	{Key: "state", Name: "State", value: badness},
	{Key: "in", Name: "Records in", value: func(t *wire.TopicReport) int64 { return t.Traffic.RecordsIn }},
	{Key: "bytesin", Name: "Bytes in", value: func(t *wire.TopicReport) int64 { return t.Traffic.BytesIn }},
	{Key: "bytesout", Name: "Bytes out", value: func(t *wire.TopicReport) int64 { return t.Traffic.BytesOut }},
	{Key: "records", Name: "Records", value: func(t *wire.TopicReport) int64 { return t.Records }},
	{Key: "size", Name: "Size", Note: "of the leaders' logs, without the other replicas", value: func(t *wire.TopicReport) int64 { return t.Bytes }},
	{Key: "remote", Name: "Remote size", Note: "of the records in the store of tiered topics", value: remoteBytes},
	{Key: "partitions", Name: "Partitions", value: func(t *wire.TopicReport) int64 { return int64(t.Partitions) }},
}

// badness orders topics by their offline partitions, then by under-replicated ones, and then by whether an upload stands still.
func badness(t *wire.TopicReport) int64 {
	n := int64(t.Offline)<<32 | int64(t.UnderReplicated)<<1
	if t.Tier != nil && t.Tier.Stalled > 0 {
		n++
	}
	return n
}

func remoteBytes(t *wire.TopicReport) int64 {
	if t.Tier == nil {
		return 0
	}
	return t.Tier.RemoteBytes
}

// newTopic has the fields of the form that creates a topic, as the user has typed them.
type newTopic struct {
	Name, Partitions, Replicas, Configs string
	Problem                             string
}

// topics serves the page with all topics.
func (c *Console) topics(w http.ResponseWriter, r *http.Request) {
	c.renderTopics(w, r, http.StatusOK, newTopic{})
}

func (c *Console) renderTopics(w http.ResponseWriter, r *http.Request, status int, form newTopic) {
	query := r.URL.Query()
	page := topicsPage{frame: c.frame(r, "Topics · Troupe"), Filter: query.Get("filter"), Sort: query.Get("sort"), New: form}
	if report := c.source.Observe(r.Context()); report != nil {
		page.All, page.LeftOut = len(report.Topics), report.TopicsLeftOut
		page.Tiered = slices.ContainsFunc(report.Topics, func(t wire.TopicReport) bool { return t.Tier != nil })
		page.Topics = selectTopics(report.Topics, page.Filter, page.Sort)
	}
	page.Pager = newPager(r, len(page.Topics))
	page.Topics = page.Topics[page.Pager.from:page.Pager.To]
	if view := c.source.View(); view != nil { // the report can still have topics that were just deleted
		page.Topics = slices.DeleteFunc(page.Topics, func(t *wire.TopicReport) bool {
			_, exists := view.Topic(t.Name)
			return !exists
		})
	}
	page.Columns = linkColumns(topicColumns, "/topics", page.Filter, cmp.Or(page.Sort, "name"))
	if !page.Tiered {
		page.Columns = slices.DeleteFunc(page.Columns, func(c column[wire.TopicReport]) bool { return c.Key == "remote" })
	}
	c.render(w, status, "topics.html", page)
}

// selectTopics returns the topics whose name contains the filter. Upper and lower case are treated alike. The given topics must be
// sorted by name. The result is sorted by a column, largest value first, and then by name.
func selectTopics(topics []wire.TopicReport, filter, by string) []*wire.TopicReport {
	filter = strings.ToLower(filter)
	var selected []*wire.TopicReport
	for i := range topics {
		if filter == "" || strings.Contains(strings.ToLower(topics[i].Name), filter) {
			selected = append(selected, &topics[i])
		}
	}
	sortRows(selected, topicColumns, by)
	return selected
}

// createTopic creates a topic from the form on the page with all topics.
func (c *Console) createTopic(w http.ResponseWriter, r *http.Request) {
	if !c.readForm(w, r) {
		return
	}
	form := newTopic{
		Name: strings.TrimSpace(r.PostForm.Get("name")), Partitions: r.PostForm.Get("partitions"),
		Replicas: r.PostForm.Get("replicas"), Configs: r.PostForm.Get("configs"),
	}
	asked, err := form.parse()
	topics := c.source.Topics()
	if topics == nil {
		err = errStarting
	}
	if err == nil {
		err = c.client(r, rights.CreateTopics).CreateTopics(r.Context(), []wire.NewTopic{asked}, false, topics.CreateTopics)[0].Err
	}
	if err != nil {
		form.Problem = problem(err)
		c.renderTopics(w, r, statusOf(err), form)
		return
	}
	http.Redirect(w, r, topicURL(asked.Name), http.StatusSeeOther)
}

// parse reads the form. Empty numbers mean the defaults of the cluster.
func (f *newTopic) parse() (wire.NewTopic, error) {
	topic := wire.NewTopic{Name: f.Name, Partitions: -1, ReplicationFactor: -1}
	if text := strings.TrimSpace(f.Partitions); text != "" {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil || n < 1 {
			return topic, wire.Errorf(wire.InvalidPartitions, "the number of partitions is %.50q: want a number from 1 on, or nothing for the default", text)
		}
		topic.Partitions = int32(n)
	}
	if text := strings.TrimSpace(f.Replicas); text != "" {
		n, err := strconv.ParseInt(text, 10, 16)
		if err != nil || n < 1 {
			return topic, wire.Errorf(wire.InvalidReplicationFactor,
				"the number of replicas is %.50q: want a number from 1 on, or nothing for the default", text)
		}
		topic.ReplicationFactor = int16(n)
	}
	for line := range strings.Lines(f.Configs) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		key, value, found := strings.Cut(line, "=")
		if !found {
			return topic, wire.Errorf(wire.InvalidConfig, "the line %.100q of the configuration has no \"=\": write one key=value in each line", line)
		}
		key = strings.TrimSpace(key)
		value, err := setting(key, value)
		if err != nil {
			return topic, err
		}
		topic.Configs = append(topic.Configs, wire.ConfigValue{Name: key, Value: &value})
	}
	return topic, nil
}

// topicURL returns the path of a topic's page, or of a page below it.
func topicURL(name string, below ...string) string {
	path := "/topics/" + url.PathEscape(name)
	for _, part := range below {
		path += "/" + url.PathEscape(part)
	}
	return path
}
