package metadata

import "github.com/troupe-mq/troupe/wire"

func (ElectLeaders) commandKind() CommandKind          { return CommandElectLeaders }
func (AlterReassignments) commandKind() CommandKind    { return CommandAlterReassignments }
func (CompleteReassignments) commandKind() CommandKind { return CommandCompleteReassignments }
func (BalanceLeaders) commandKind() CommandKind        { return CommandBalanceLeaders }
func (RemoveBroker) commandKind() CommandKind          { return CommandRemoveBroker }
func (GrowInternalTopics) commandKind() CommandKind    { return CommandGrowInternalTopics }
func (FinishUpgrade) commandKind() CommandKind         { return CommandFinishUpgrade }

func (c *ElectLeaders) fields(f *codec) {
	f.bool(&c.Unclean)
	nullable(f, &c.Partitions, func(f *codec, l *[]wire.TopicNamePartition) {
		list(f, l, func(m *wire.TopicNamePartition, f *codec) {
			text(f, &m.Topic)
			number(f, &m.Partition)
		})
	})
}

func (c *AlterReassignments) fields(f *codec) {
	f.bool(&c.SameFactor)
	list(f, &c.Partitions, func(m *wire.Reassignment, f *codec) {
		text(f, &m.Topic)
		number(f, &m.Partition)
		nullable(f, &m.Replicas, numbers)
	})
}

func (*CompleteReassignments) fields(*codec) {}

func (c *BalanceLeaders) fields(f *codec) {
	numbers(f, &c.To)
	number(f, &c.Limit)
}

func (c *RemoveBroker) fields(f *codec) {
	number(f, &c.Broker)
	f.bool(&c.Cancel)
	if f.includes(c.Rate != 0) {
		number(f, &c.Rate)
	}
}

func (c *GrowInternalTopics) fields(f *codec) { number(f, &c.Factor) }

func (c *FinishUpgrade) fields(f *codec) { f.bool(&c.DryRun) }
