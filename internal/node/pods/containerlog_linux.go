package pods

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/slipway/slipway/internal/node/machine"
)

// logTail is how much of a log's end is looked at for its last line.
const logTail = 8 << 10

// describeExit returns how a container exited, and the last line of its log. Control plane programs say there why they
// cannot start, and log no secrets.
func describeExit(ctx context.Context, cri runtimeapi.RuntimeServiceClient, id string, times int) string {
	answer, err := cri.ContainerStatus(ctx, &runtimeapi.ContainerStatusRequest{ContainerId: id})
	if err != nil {
		return "its container has ended"
	}
	said := fmt.Sprintf("it has ended %d times, last with exit code %d", times, answer.Status.ExitCode)
	if line, err := lastLine(answer.Status.LogPath); err == nil && line != "" {
		said += ": " + line
	}
	return said
}

func lastLine(path string) (string, error) {
	text, err := LogTail(path)
	return machine.Tail(text[strings.LastIndex(text, "\n")+1:], 500), err
}

// LogTail returns the last 8 KiB of the container log at path, without the time, stream and tag before each line.
// https://github.com/kubernetes/design-proposals-archive/blob/main/node/kubelet-cri-logging.md
func LogTail(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, max(0, end-logTail), logTail))
	if err != nil {
		return "", err
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	for i, line := range lines {
		fields := strings.SplitN(line, " ", 4)
		lines[i] = fields[len(fields)-1]
	}
	return strings.Join(lines, "\n"), nil
}
