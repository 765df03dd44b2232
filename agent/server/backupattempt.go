package server

import (
	"context"
	"errors"
	"io"
	"time"

	"lictor/agent/config"
	"lictor/internal/acl"
	"lictor/internal/foundation/abandon"
	"lictor/internal/schema"
	"lictor/internal/snapshot/backup"
	"lictor/internal/state"
	"lictor/raftstore"
)

// slowBackup is the duration of an attempt after which the log names its destination.
const slowBackup = time.Minute

// backupResult is the outcome of an attempt. last and err are nil if no backup was due.
type backupResult struct {
	job  *backup.Job // for the next attempt; may be nil
	last *backup.Last
	err  error
}

// Close closes the idle connections of the job's store.
func (r backupResult) Close() error {
	if r.job != nil {
		if bucket, ok := r.job.Store.(*backup.Bucket); ok {
			bucket.Close()
		}
	}
	return nil
}

func (k *backupScheduler) closeJob() {
	_ = backupResult{job: k.job}.Close()
	k.job = nil
}

// begin starts an attempt in the background. It skips the snapshot if the last one is up to date and still exists. Only the attempt
// touches files and connections, and it uses none of the scheduler's mutable fields, because it may outlive the term.
func (k *backupScheduler) begin(ctx context.Context, now time.Time) {
	conf, job, last := k.conf, k.job, k.lastBackup()
	upToDate := k.upToDate(&last, now)
	ctx, cancel := context.WithTimeout(ctx, max(conf.Snapshot.Interval, time.Hour))
	attempt := func() (_ backupResult, err error) {
		if job == nil {
			if job, err = k.open(&conf); err != nil {
				return backupResult{}, err
			}
		}
		if upToDate && backupExists(ctx, job, &last) {
			return backupResult{job: job}, nil
		}
		job.Retain = max(conf.Snapshot.Retain, k.mostToRetain(ctx))
		saved, err := job.Run(ctx)
		k.metrics.Sample("snapshot_agent.save").Since(now)
		return backupResult{job, saved, err}, nil
	}
	done := make(chan backupResult, 1)
	k.running, k.cancel, k.job = done, cancel, nil
	go func() { // runBackups waits for the result
		defer cancel()
		wait, stop := abandon.WithGracePeriod(ctx, backup.ErrAbandoned)
		defer stop()
		slow := time.AfterFunc(slowBackup, func() {
			k.log.Warn("backup is still running", "destination", conf.Destination(), "duration", slowBackup)
		})
		defer slow.Stop()
		r, err := abandon.Do(wait, k.attempts, conf.Destination(), attempt)
		if err != nil {
			r.err = err
		}
		done <- r
	}()
}

// cancelAttempt cancels the attempt in flight, if any, and waits for it for at most the grace period. It discards the result.
func (k *backupScheduler) cancelAttempt() {
	if k.running == nil {
		return
	}
	k.cancel()
	k.finishCanceled(<-k.running)
}

// finishCanceled ends an attempt whose result is not recorded.
func (k *backupScheduler) finishCanceled(r backupResult) {
	k.running, k.job = nil, r.job
	if errors.Is(r.err, backup.ErrAbandoned) {
		k.log.Warn("abandoned a canceled backup: check whether its destination hangs", "destination", k.conf.Destination())
	}
}

// backupLookupTimeout limits the lookup of the last snapshot. On timeout a new one is taken.
const backupLookupTimeout = 15 * time.Second

// backupExists reports whether the destination has the snapshot.
func backupExists(ctx context.Context, job *backup.Job, last *backup.Last) bool {
	ctx, cancel := context.WithTimeout(ctx, backupLookupTimeout)
	defer cancel()
	return job.CheckExists(ctx, last) == nil
}

// open returns a job for the configuration. It may read CA files.
func (k *backupScheduler) open(conf *config.Backup) (*backup.Job, error) {
	job := &backup.Job{Store: backup.Directory(conf.Local.Path), Place: conf.Destination(), Verify: schema.VerifySnapshot,
		Cluster: raftstore.ClusterID(k.node.DB().ReadUnwatched()),
		Save: func(ctx context.Context, w io.Writer) (index uint64, err error) {
			err = k.raft.Save(ctx, acl.AllowAll(), state.ReadOptions{}, w, func(at uint64, _ state.ReadMeta) { index = at })
			return index, err
		}}
	if c := &conf.S3; c.Bucket != "" {
		bucket, err := backup.OpenBucket(backup.BucketConfig{Bucket: c.Bucket, Prefix: c.Prefix, Region: c.Region, Endpoint: c.Endpoint, CAFile: c.CAFile,
			AccessKey: c.AccessKey, SecretKey: c.SecretKey, PathStyle: c.PathStyle, HostStyle: c.HostStyle, Encrypt: c.Encrypt, KMS: c.KMS, KMSKey: c.KMSKey})
		if err != nil {
			return nil, err
		}
		job.Store, job.Static = bucket, c.Static
	}
	return job, nil
}
