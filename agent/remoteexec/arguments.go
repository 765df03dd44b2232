package remoteexec

import (
	"context"
	"errors"
	"os"
	"time"

	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/sys/subprocess"
)

// removeTimeout limits the wait for the removal of a script, which also follows a stop.
const removeTimeout = time.Second

// arguments returns a job's command line, and a function that removes any temporary script file.
func (r *Runner) arguments(ctx context.Context, j Job) (args []string, cleanup func(), err error) {
	cleanup = func() {}
	switch {
	case len(j.Script) > 0:
		file, err := abandon.Do(ctx, &r.files, "write the script to "+os.TempDir(), func() (scriptFile, error) { return writeScript(j.Script) })
		if err != nil {
			return nil, cleanup, err
		}
		args, err = subprocess.Script(string(file), j.Script)
		return args, func() { r.remove(file) }, err
	case len(j.Args) > 0:
		return j.Args, cleanup, nil
	case j.Command != "":
		return subprocess.Shell(j.Command), cleanup, nil
	}
	return nil, cleanup, errors.New("job has no command or script")
}

func (r *Runner) remove(file scriptFile) {
	ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	_ = r.files.Run(ctx, "remove a script", file.Close) // an abandoned removal continues, and a script may have removed itself
}

// A scriptFile is the path of a temporary script.
type scriptFile string

func writeScript(script []byte) (scriptFile, error) {
	file, err := os.CreateTemp("", "rexec-*"+subprocess.ScriptExtension)
	if err != nil {
		return "", err
	}
	_, err = file.Write(script)
	if err = errors.Join(err, file.Chmod(0o700), file.Close()); err != nil {
		os.Remove(file.Name())
	}
	return scriptFile(file.Name()), err
}

// Close removes the file.
func (f scriptFile) Close() error { return os.Remove(string(f)) }
