// Package kafkaconnect runs MirrorMaker 2 and workers of Kafka Connect as processes, and sends requests to the REST API of the workers.
package kafkaconnect

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// MirrorMaker is the main Java class of MirrorMaker 2. The argument of this program is a properties file.
const MirrorMaker = "org.apache.kafka.connect.mirror.MirrorMaker"

// Build downloads Kafka Connect with Maven, and returns the directory with its jars.
func Build(ctx context.Context) (string, error) {
	target, err := testbed.Maven(ctx, "bench/clients/connect")
	return filepath.Join(target, "lib"), err
}

// StartMirrorMaker starts MirrorMaker 2 with a properties file that it writes to the directory work. The internal topics of MirrorMaker and the
// copied topics get the given number of replicas. -1 stands for the default of the brokers. Without options for the JVM,
// MirrorMaker starts quickly, but does not reach its full speed.
func StartMirrorMaker(jars, work string, replicas int, settings string, jvm ...string) (*testbed.Program, error) {
	for _, topics := range []string{
		"", "checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic.",
		"config.storage.", "offset.storage.", "status.storage.",
	} {
		settings += fmt.Sprintf("%sreplication.factor = %d\n", topics, replicas)
	}
	file, err := os.CreateTemp(work, "mirror-*.properties")
	if err != nil {
		return nil, err
	}
	_, err = file.WriteString(settings)
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	return testbed.StartProgram(javaWith(jvm, jars, MirrorMaker, file.Name()))
}

// Java returns a command that runs a class of the jars in a directory. The caller must end the process of this command.
func Java(jars, class string, args ...string) *exec.Cmd {
	return javaWith(nil, jars, class, args...)
}

func javaWith(jvm []string, jars, class string, args ...string) *exec.Cmd {
	if len(jvm) == 0 {
		jvm = []string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"}
	}
	program := []string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", filepath.Join(jars, "*"), class}
	return exec.CommandContext(context.Background(), "java", slices.Concat(jvm, program, args)...)
}

// Worker is a worker of Kafka Connect.
type Worker struct {
	*testbed.Program
	Address string // address of the REST API
}

// StartWorker starts a worker, and does not wait until the worker is ready. It writes a file with the settings to the
// directory work. All workers with the same brokers form one Connect cluster, which supports exactly-once sources.
func StartWorker(jars, work, bootstrap string, settings ...string) (*Worker, error) {
	return start(jars, work, "org.apache.kafka.connect.cli.ConnectDistributed", append([]string{
		"bootstrap.servers=" + bootstrap,
		"group.id=connect",
		"config.storage.topic=connect-configs",
		"offset.storage.topic=connect-offsets",
		"status.storage.topic=connect-status",
		"exactly.once.source.support=enabled",
		"scheduled.rebalance.max.delay.ms=0",
	}, settings...))
}

// StartStandalone starts a worker that belongs to no cluster, and keeps its offsets in a file.
func StartStandalone(jars, work, bootstrap string, settings ...string) (*Worker, error) {
	return start(jars, work, "org.apache.kafka.connect.cli.ConnectStandalone", append([]string{
		"bootstrap.servers=" + bootstrap,
		"offset.storage.file.filename=" + filepath.Join(work, "offsets"),
	}, settings...))
}

func start(jars, work, class string, settings []string) (*Worker, error) {
	addresses, err := testbed.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	w := &Worker{Address: addresses[0]}
	text := strings.Join(append(settings, "listeners=http://"+w.Address, "offset.flush.interval.ms=1000"), "\n")
	file := filepath.Join(work, "worker-"+strings.ReplaceAll(w.Address, ":", "-")+".properties")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return nil, err
	}
	w.Program, err = testbed.StartProgram(Java(jars, class, file))
	return w, err
}

// Create creates a connector. It tries again until the worker accepts the connector, the worker ends, or ctx ends.
func (w *Worker) Create(ctx context.Context, name string, config map[string]string) error {
	body, err := json.Marshal(config)
	if err != nil {
		return err
	}
	for {
		status, answer, err := w.call(ctx, http.MethodPut, "/connectors/"+name+"/config", body)
		if err == nil && (status == http.StatusCreated || status == http.StatusOK) {
			return nil
		}
		if err == nil {
			err = fmt.Errorf("the worker has answered with status %d: %s", status, answer)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("create connector %s: %w", name, err)
		case <-w.Ended():
			return fmt.Errorf("create connector %s: the worker has ended:\n%s", name, w.Log())
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// TaskWorker returns the REST address of the worker that runs the first task of a connector. It also returns the error of this task, which
// is "" if the task has not failed.
func (w *Worker) TaskWorker(ctx context.Context, connector string) (address, failure string, err error) {
	_, answer, err := w.call(ctx, http.MethodGet, "/connectors/"+connector+"/status", nil)
	if err != nil {
		return "", "", err
	}
	var status struct {
		Tasks []struct {
			Worker string `json:"worker_id"`
			Trace  string `json:"trace"`
		} `json:"tasks"`
	}
	if err := json.Unmarshal(answer, &status); err != nil || len(status.Tasks) == 0 {
		return "", "", fmt.Errorf("status of connector %s = %s, want a task", connector, answer)
	}
	return status.Tasks[0].Worker, status.Tasks[0].Trace, nil
}

// Restart starts the failed tasks of a connector again.
func (w *Worker) Restart(ctx context.Context, connector string) error {
	status, answer, err := w.call(ctx, http.MethodPost, "/connectors/"+connector+"/restart?includeTasks=true&onlyFailed=true", nil)
	if err == nil && status != http.StatusAccepted {
		err = fmt.Errorf("restart connector %s: status %d, %s", connector, status, answer)
	}
	return err
}

func (w *Worker) call(ctx context.Context, method, path string, body []byte) (status int, answer []byte, err error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+w.Address+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer a.Body.Close() //nolint:errcheck // the answer has been read
	answer, err = io.ReadAll(a.Body)
	return a.StatusCode, answer, err
}
