package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/rights"
)

// topicPage has the partitions and the configuration of a topic.
type topicPage struct {
	topicFrame
	Report  wire.TopicReport
	Trend   trend
	Problem string // why a change has failed, or ""

	Brokers []wire.BrokerID // the brokers with replicas of the partitions on this page
	Rows    []partitionRow
	Pager   pager

	Groups     []topicGroup // groups that read the topic, largest lag first
	MoreGroups int          // further groups that do not fit on the page

	Secret   bool // true if the user has no permission to see the configuration
	Changed  []configRow
	Defaults []configRow
	Editing  string // key that gets a form, or ""
	Typed    string // refused value that the user has typed for the key in Editing, or ""
}

// Tiered reports whether a leader has described the topic as tiered.
func (p topicPage) Tiered() bool {
	return p.Report.Tier != nil || slices.ContainsFunc(p.Rows, func(row partitionRow) bool { return row.Tier != nil })
}

// topicFrame has what all pages of a topic show.
type topicFrame struct {
	frame
	Topic     wire.Topic
	Mirror    string // name of the mirror that copies the topic, or ""
	OnRecords bool   // whether the page shows records
}

// topicFrame returns what all pages of a topic show. If the topic is not known, the method answers the request with an error and returns false.
func (c *Console) topicFrame(w http.ResponseWriter, r *http.Request) (topicFrame, bool) {
	name := r.PathValue("name")
	page := topicFrame{frame: c.frame(r, name+" · Troupe"), Mirror: c.source.MirrorOf(name)}
	view := c.source.View()
	if view == nil {
		c.render(w, http.StatusServiceUnavailable, "missing.html", page)
		return page, false
	}
	topic, known := view.Topic(name)
	if page.Topic = topic; !known {
		page.Topic.Name = name
		c.render(w, http.StatusNotFound, "missing.html", page)
	}
	return page, known
}

// partitionRow is a partition, with a cell for each broker that has replicas of the topic.
type partitionRow struct {
	Number int32
	wire.Partition
	wire.BrowsedPartition
	Replicas []replicaCell // in the order of topicPage.Brokers
	Next     wire.Outlook  // what happens if the leader fails now
}

// replicaCell is the replica of a partition on a broker. Role is "" if the broker has no replica of the partition.
type replicaCell struct{ Role, Class string }

// configRow is a key of the configuration.
type configRow struct {
	wire.ConfigEntry
	Default string // default value of a changed key, or ""
}

// topic serves the page of a topic.
func (c *Console) topic(w http.ResponseWriter, r *http.Request) {
	c.renderTopic(w, r, http.StatusOK, "")
}

func (c *Console) renderTopic(w http.ResponseWriter, r *http.Request, status int, problem string) {
	frame, ok := c.topicFrame(w, r)
	if !ok {
		return
	}
	page := topicPage{topicFrame: frame, Problem: problem, Editing: r.URL.Query().Get("edit")}
	if page.Editing == "" { // if the request was a refused change of a key, the page shows the form for this key again
		page.Editing, page.Typed = r.PostForm.Get("key"), r.PostForm.Get("value")
	}
	page.Still = r.Method != http.MethodGet // console.js updates a page with GET, and cannot repeat the POST of a form
	name := page.Topic.Name
	if report := c.source.Observe(r.Context()); report != nil {
		if at, found := slices.BinarySearchFunc(report.Topics, name, func(t wire.TopicReport, name string) int { return cmp.Compare(t.Name, name) }); found {
			page.Report = report.Topics[at]
		}
		page.Groups, page.MoreGroups = c.groupsOf(r, report, name)
	}
	page.Trend = c.topicTrend(r, name)
	page.Pager = newPager(r, int(page.Topic.Partitions))
	page.Rows, page.Brokers = c.partitionRows(r, page.Topic, int32(page.Pager.from), int32(page.Pager.To))
	if page.Secret = !c.client(r, rights.DescribeConfigs).SeesTopic(name); !page.Secret {
		page.Changed, page.Defaults = configRows(c.source.TopicConfigs(name))
	}
	c.render(w, status, "topic.html", page)
}

// partitionRows returns the partitions in a half-open range of numbers, and the brokers that have replicas of them. It asks the leaders
// for the offsets.
func (c *Console) partitionRows(r *http.Request, topic wire.Topic, from, to int32) (rows []partitionRow, brokers []wire.BrokerID) {
	view := c.source.View()
	ask := wire.Browse{Topic: topic.ID}
	all := make([]wire.TopicPartition, 0, to-from)
	for number := from; number < to; number++ {
		row := partitionRow{Number: number}
		row.Partition, _ = view.Partition(topic.ID, number)
		brokers = append(brokers, row.Partition.Replicas...)
		rows, all = append(rows, row), append(all, wire.TopicPartition{Topic: topic.ID, Partition: number})
		ask.Ranges = append(ask.Ranges, wire.BrowseRange{Partition: number, From: wire.NoOffset, Before: wire.NoOffset})
	}
	slices.Sort(brokers)
	brokers = slices.Compact(brokers)
	if topics := c.source.Topics(); topics != nil {
		for i, p := range topics.Browse(r.Context(), &ask) {
			rows[i].BrowsedPartition = p
		}
	}
	for i, next := range c.source.LeaderFailures(r.Context(), all) {
		rows[i].Next = next
		for _, broker := range brokers {
			rows[i].Replicas = append(rows[i].Replicas, cellOf(&rows[i].Partition, broker))
		}
	}
	return rows, brokers
}

func cellOf(p *wire.Partition, broker wire.BrokerID) replicaCell {
	switch {
	case !slices.Contains(p.Replicas, broker):
		return replicaCell{}
	case slices.Contains(p.Offline, broker):
		return replicaCell{"offline", "bad"}
	case p.Leader == broker:
		return replicaCell{"leader", "leader"}
	case slices.Contains(p.ISR, broker):
		return replicaCell{"in sync", "good"}
	case slices.Contains(p.Adding, broker):
		return replicaCell{"joining", "warn"}
	default:
		return replicaCell{"behind", "warn"}
	}
}

// configRows returns the keys with changed values or a TopicDefault, and those with the usual defaults.
func configRows(entries []wire.ConfigEntry) (changed, defaults []configRow) {
	for _, entry := range entries {
		row := configRow{ConfigEntry: entry}
		for _, synonym := range entry.Synonyms {
			if synonym.Source != wire.SourceDefault || synonym.Value == nil {
				continue
			}
			// The default can come from a broker key with another unit, such as log.retention.hours. Then the page also shows the name of the broker key.
			if row.Default = *synonym.Value; !strings.HasSuffix(synonym.Name, entry.Name) {
				row.Default = synonym.Name + "=" + row.Default
			}
			break // a default of the topic overrides the later ones
		}
		if entry.Source == wire.SourceDefault && !row.TopicDefault() {
			row.Default = ""
			defaults = append(defaults, row)
		} else {
			changed = append(changed, row)
		}
	}
	return changed, defaults
}

// configTable has a list of keys for the template.
type configTable struct {
	Topic          string
	Editing, Typed string
	Rows           []configRow
}

func newConfigTable(p topicPage, rows []configRow) configTable {
	return configTable{p.Topic.Name, p.Editing, p.Typed, rows}
}

// Edits reports whether one of the rows has the key that the user is changing.
func (p topicPage) Edits(rows []configRow) bool {
	return slices.ContainsFunc(rows, func(row configRow) bool { return row.Name == p.Editing })
}

// OwnValue reports whether the value was set for the topic itself.
func (r configRow) OwnValue() bool { return r.Source == wire.SourceDynamicTopic }

// TopicDefault reports whether the value is a default of this topic that differs from the value of the brokers. Only such a
// default has further synonyms, which are the values that it overrides.
func (r configRow) TopicDefault() bool { return r.Source == wire.SourceDefault && len(r.Synonyms) > 1 }

// Example returns a value with a unit, if the key is a duration or a size. Otherwise, it returns "".
func (r configRow) Example() string {
	switch unit := amount.UnitOf(r.Name); {
	case unit == "":
		return ""
	case strings.HasPrefix(unit, "bytes"):
		return "512 KB or 10 GB"
	}
	return "90s, 12h or 7d"
}

// topicChange changes a topic as a form asks, and returns the address of the page that the browser loads next.
type topicChange func(r *http.Request, topics Topics, name string) (next string, err error)

// changeTopic returns the handler for a form on the page of a topic. If the change fails, the handler shows this page with the error.
func (c *Console) changeTopic(change topicChange) http.Handler {
	return c.formHandler(func(r *http.Request) (string, error) {
		topics := c.source.Topics()
		if topics == nil {
			return "", errStarting
		}
		return change(r, topics, r.PathValue("name"))
	}, func(w http.ResponseWriter, r *http.Request, err error) {
		c.renderTopic(w, r, statusOf(err), problem(err))
	})
}

// alterConfig sets a key of the configuration, or removes the topic's own value.
func (c *Console) alterConfig(r *http.Request, topics Topics, name string) (string, error) {
	change := wire.ConfigChange{Name: r.PostForm.Get("key"), Op: wire.OpDelete}
	if !r.PostForm.Has("reset") {
		value, err := setting(change.Name, r.PostForm.Get("value"))
		if err != nil {
			return "", err
		}
		change.Op, change.Value = wire.OpSet, &value
	}
	changes := []wire.AlterConfigs{{Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: name}, Changes: []wire.ConfigChange{change}}}
	err := c.client(r, rights.AlterConfigs).AlterConfigs(r.Context(), changes, false, topics.AlterConfigs)[0]
	return topicURL(name) + "#configuration", err
}

// addPartitions raises the number of partitions.
func (c *Console) addPartitions(r *http.Request, topics Topics, name string) (string, error) {
	text := strings.TrimSpace(r.PostForm.Get("partitions"))
	count, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return "", wire.Errorf(wire.InvalidPartitions, "%.50q is not a number of partitions", text)
	}
	more := []wire.MorePartitions{{Topic: name, Count: int32(count)}}
	return topicURL(name), c.client(r, rights.CreatePartitions).CreatePartitions(r.Context(), more, false, topics.CreatePartitions)[0]
}

// deleteTopic deletes a topic, if the user has typed its name.
func (c *Console) deleteTopic(r *http.Request, topics Topics, name string) (string, error) {
	if typed := strings.TrimSpace(r.PostForm.Get("confirm")); typed != name {
		return "", wire.Errorf(wire.InvalidRequest, "the topic was not deleted: type its name, %s, to delete it", name)
	}
	return "/topics", c.client(r, rights.DeleteTopics).DeleteTopics(r.Context(), []wire.TopicRef{{Name: name}}, topics.DeleteTopics)[0].Err
}
