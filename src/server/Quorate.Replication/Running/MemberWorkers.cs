using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Watching;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Loop;
using Quorate.Replication.Queues;
using Quorate.Storage;
using Quorate.Storage.Files;

namespace Quorate.Replication.Running;

/// <summary>
/// Starts, steps and stops the four loops of a member: the member loop, the log writer, the applier and the committer.
/// </summary>
internal sealed class MemberWorkers(MemberContext local, MemberLoop loop, WalWriter writer, Applier applier,
    DatabaseWorker committer)
{
    private readonly MemberOptions _options = local.Options;
    private readonly MemberLogger _log = local.Log;
    private readonly CompletionRunner _completions = local.Queues.Completions;
    private readonly Worker[] _workers = [loop, writer, applier, committer];

    public MemberLoop Loop => loop;

    public WalWriter Writer => writer;

    public Applier Applier => applier;

    public IReadOnlyList<Worker> All => _workers;

    public TimeSpan TimeUntilDue =>
        _workers.Select(worker => worker.TimeUntilDue).Where(due => due != Timeout.InfiniteTimeSpan).Min();

    public void Start()
    {
        if (_options.HasThreads)
        {
            local.Disk.Wait.Pause = () => !local.Lifetime.IsEnding && !local.Ending.WaitHandle.WaitOne(DiskFullRetry.Interval);
            foreach (Worker worker in _workers)
            {
                worker.StartThread();
            }

            local.Supervisor.Require(WatchHub.TaskName, applier.ReplicatedState.Watches.RunAsync(local.Ending));
        }

        foreach (Worker worker in _workers)
        {
            worker.Wake();
        }
    }

    /// <inheritdoc cref="Member.Step"/>
    public bool Step(Predicate<string>? mayRun)
    {
        bool any = false, more = true;
        while (more)
        {
            more = false;
            foreach (Worker worker in _workers)
            {
                more |= worker.StepIfDue(mayRun);
            }

            more |= _completions.RunInline();
            any |= more;
        }

        return any;
    }

    /// <summary>
    /// Stops the loops and fails all waiting calls. Unless the member has failed, it first syncs the log and commits the
    /// database.
    /// </summary>
    public void Stop()
    {
        StopLoops();
        try
        {
            CloseFiles(local.Lifetime.Failure);
        }
        catch (Exception error)
        {
            local.Lifetime.RecordFailure(error);
            _log.Error("failed to close", _log.Local, ("error", error.Message));
        }

        loop.Abandon();
        _completions.RunInline();
    }

    /// <summary>Stops the loops without writing anything.</summary>
    public void Abandon()
    {
        StopLoops();
        loop.Abandon();
    }

    private void StopLoops()
    {
        foreach (Worker worker in _workers)
        {
            worker.Stop();
        }
    }

    private void CloseFiles(Exception? failure)
    {
        if (failure is null)
        {
            // Sync the log first, and commit the database afterwards. A member whose database is ahead of its log refuses to
            // start.
            writer.Finish();
            committer.Finish();
            applier.Finish();
            return;
        }

        writer.Abandon();
        if (failure is StorageException)
        {
            // Make the next start check all pages, so that it finds the damage and replaces the database.
            Backend.DeleteStoredIndex(_options.Files, _options.StoredIndexPath);
        }
    }
}
