package testbed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Kafka is an installation of Apache Kafka.
type Kafka struct {
	Version   string
	java      []string // options of the JVM
	classPath string
}

// BuildKafka builds the Java programs of bench/clients, for which Maven downloads Apache Kafka. The nodes of the returned
// Kafka use the heap size and the other options of the JVM that Kafka's own start script sets.
func BuildKafka(ctx context.Context) (Kafka, error) {
	java, err := BuildJava(ctx)
	if err != nil {
		return Kafka{}, err
	}
	return KafkaIn(java, KafkaJVM("1G", "1G")...)
}

// KafkaJVM returns the options that Kafka's scripts give to the JVM, with the first and the largest size of the heap.
func KafkaJVM(firstHeap, largestHeap string) []string {
	return []string{
		"-Xms" + firstHeap, "-Xmx" + largestHeap, "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15",
	}
}

// KafkaIn returns the installation in a directory that BuildJava has returned.
func KafkaIn(directory string, java ...string) (Kafka, error) {
	libraries := filepath.Join(directory, "lib")
	jars, err := filepath.Glob(filepath.Join(libraries, "kafka-clients-*.jar"))
	jars = slices.DeleteFunc(jars, func(jar string) bool { return strings.Contains(filepath.Base(jar), "-test") }) // jars of Kafka's own tests
	if err == nil && len(jars) != 1 {
		err = fmt.Errorf("found %d files, want 1", len(jars))
	}
	if err != nil {
		return Kafka{}, fmt.Errorf("look for kafka-clients-*.jar in %s: %w", libraries, err)
	}
	return Kafka{
		Version:   strings.TrimSuffix(strings.TrimPrefix(filepath.Base(jars[0]), "kafka-clients-"), ".jar"),
		java:      java,
		classPath: filepath.Join(directory, "clients-java-1.jar") + ":" + filepath.Join(libraries, "*"),
	}, nil
}

// WithJVM returns the same installation with other options of the JVM.
func (k Kafka) WithJVM(options ...string) Kafka {
	k.java = options
	return k
}

// kafkaStartLimit is the time until a node must serve clients. On a busy machine, a JVM needs minutes to start.
const kafkaStartLimit = 3 * time.Minute

// Start starts nodes on free ports, with data below dir. For the settings, see Nodes.
func (k Kafka) Start(ctx context.Context, dir string, nodes int, settings ...string) ([]*Process, error) {
	commands, err := k.Nodes(dir, nodes, settings...)
	if err != nil {
		return nil, err
	}
	started, errs := make([]*Process, nodes), make([]error, nodes)
	var starting sync.WaitGroup
	for i, command := range commands {
		starting.Go(func() { started[i], errs[i] = command.Start(ctx) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		for _, p := range started {
			if p != nil {
				p.Kill()
			}
		}
		return nil, err
	}
	return started, nil
}

// Nodes configures nodes on free ports, with data below dir, and returns the command that starts each node. The same command can start the
// node again after it has ended. Each node is a broker and a controller. The nodes have Kafka's default settings, except for the replicas of
// internal topics and the delay before the first rebalance of a group. Further settings have the form KEY=VALUE.
func (k Kafka) Nodes(dir string, nodes int, settings ...string) ([]Command, error) {
	addresses, err := FreeAddresses(2 * nodes)
	if err != nil {
		return nil, err
	}
	var voters []string
	for i := range nodes {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, addresses[2*i+1]))
	}
	commands := make([]Command, nodes)
	for i := range nodes {
		file := filepath.Join(dir, "node-"+strconv.Itoa(i+1)+".properties")
		text := fmt.Sprintf(`process.roles=broker,controller
node.id=%d
listeners=PLAINTEXT://%s,CONTROLLER://%s
advertised.listeners=PLAINTEXT://%[2]s
controller.listener.names=CONTROLLER
controller.quorum.voters=%[4]s
log.dirs=%[5]s
offsets.topic.replication.factor=%[6]d
transaction.state.log.replication.factor=%[6]d
transaction.state.log.min.isr=%[7]d
share.coordinator.state.topic.replication.factor=%[6]d
share.coordinator.state.topic.min.isr=%[7]d
group.initial.rebalance.delay.ms=0
%[8]s
`, i+1, addresses[2*i], addresses[2*i+1], strings.Join(voters, ","), KafkaData(dir, i), nodes, min(nodes, 2),
			strings.Join(settings, "\n"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return nil, err
		}
		commands[i] = Command{Binary: "java", StartLimit: kafkaStartLimit, Args: append(slices.Clone(k.java),
			"-cp", k.classPath, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "troupe.KafkaNode", file, kafkaClusterID)}
	}
	return commands, nil
}

// KafkaData returns the data directory that Nodes gives to a node. The first node has the index 0.
func KafkaData(dir string, index int) string {
	return filepath.Join(dir, "data-"+strconv.Itoa(index+1))
}

// kafkaClusterID is a random id in Kafka's format.
const kafkaClusterID = "b2Rmx0vVQ0uSIqzk1ZBvKQ"
