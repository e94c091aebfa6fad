using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Recording;

/// <summary>
/// Writes records as JSON lines on its own thread, so that a stalled output never stalls the member. Records that do not fit into
/// the queue or cannot be written are counted, and a line in their place says how many they were.
/// </summary>
internal sealed class AuditLog : IAsyncDisposable
{
    /// <summary>
    /// The maximum memory of the records that wait to be written, in bytes. Further records are dropped and counted as lost.
    /// </summary>
    public const int MaxWeight = 8 * 1024 * 1024;

    private const int WriteSize = 64 * 1024;

    /// <summary>How long records are collected after a write, so that a busy member makes few system calls.</summary>
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// How long <see cref="FindErrorAsync"/> and <see cref="DisposeAsync"/> wait for the output. It is also the time after which
    /// the line that reports lost records is tried again, if no new record arrives.
    /// </summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly ManualResetEventSlim _hasWork = new(false, spinCount: 0);
    private readonly TaskCompletionSource<Exception?> _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly IAuditOutput _output;
    private readonly AuditLineFormatter _lines;
    private readonly EtcdLog _log;
    private readonly TimeProvider _time;
    private List<Entry> _queue = [];
    private long _weight;
    private long _dropped;
    private long _lost;
    private bool _isClosing;

    // What has happened but is not yet reported by a line in the audit log. Only the writing thread uses these fields.
    private long _unreportedLosses;
    private bool _isStartReported;

    public AuditLog(IAuditOutput output, string member, EtcdLog log, TimeProvider time)
    {
        (_output, _lines, _log, _time) = (output, new AuditLineFormatter(member), log, time);
        new Thread(Run) { IsBackground = true, Name = "audit" }.Start();
    }

    /// <summary>The number of records that were lost since the start.</summary>
    public long Lost => Interlocked.Read(ref _lost);

    /// <summary>
    /// Waits up to two seconds for the first write to the output, and returns its error; null if it has succeeded or is still
    /// blocked.
    /// </summary>
    public async Task<Exception?> FindErrorAsync()
    {
        await ((Task)_opened.Task.WaitAsync(s_patience, _time)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return _opened.Task.IsCompleted ? await _opened.Task.ConfigureAwait(false) : null;
    }

    /// <param name="leaseKeys">
    /// The keys that the end of a lease has deleted, if they are too many for one record. They replace the keys of the call, in
    /// as many lines as they need.
    /// </param>
    public void Add(FinishedCall call, int weight, IReadOnlyList<byte[]>? leaseKeys = null)
    {
        lock (_lock)
        {
            // A dropped record is added to the weight too, so every later one is dropped until the writer takes the queue. The
            // dropped records therefore all follow the queued ones, and one line after those can report the gap.
            if ((_weight += weight) <= MaxWeight)
            {
                _queue.Add(new Entry(call, leaseKeys));
                _hasWork.Set();
                return;
            }

            Interlocked.Increment(ref _lost);
            if (++_dropped > 1)
            {
                return;
            }
        }

        _log.Warn("losing audit records", ("error", "the output of --audit-log is stalled or too slow"));
    }

    /// <summary>Writes the remaining records, unless the output is stalled.</summary>
    public async ValueTask DisposeAsync()
    {
        lock (_lock)
        {
            _isClosing = true;
            _hasWork.Set();
        }

        await _closed.Task.WaitAsync(s_patience, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static IEnumerable<FinishedCall> RecordsOf(List<Entry> batch)
    {
        foreach ((FinishedCall call, IReadOnlyList<byte[]>? leaseKeys) in batch)
        {
            if (leaseKeys is null)
            {
                yield return call;
                continue;
            }

            foreach (byte[][] keys in leaseKeys.Chunk(AccessedKeyExtractor.MaxListed))
            {
                RecordedKeyAccess[] accesses =
                    Array.ConvertAll(AccessedKeyExtractor.OfLease(keys, isDeleted: true), each => each.Truncate());
                yield return call with { Keys = accesses, OmittedKeys = leaseKeys.Count - keys.Length };
            }
        }
    }

    private void Run()
    {
        AddDueEvents();
        _opened.SetResult(Flush(records: 0));
        List<Entry> batch = [];
        for (bool isLast = false; !isLast;)
        {
            Thread.Sleep(s_pause);
            _hasWork.Wait(_unreportedLosses > 0 ? s_patience : Timeout.InfiniteTimeSpan);
            long dropped;
            lock (_lock)
            {
                (batch, _queue, dropped, isLast) = (_queue, batch, _dropped, _isClosing);
                (_weight, _dropped) = (0, 0);
                _hasWork.Reset();
            }

            Write(batch);
            batch.Clear();
            _unreportedLosses += dropped;
            AddDueEvents();
            AddEventIf(isLast, "stopped");
            Flush(records: 0);
        }

        _output.Dispose();
        _closed.SetResult();
    }

    private void Write(List<Entry> batch)
    {
        int records = 0;
        foreach (FinishedCall call in RecordsOf(batch))
        {
            if (records++ == 0)
            {
                AddDueEvents();
            }

            _lines.Add(call);
            if (_lines.Written.Length >= WriteSize)
            {
                Flush(records);
                records = 0;
            }
        }

        Flush(records);
    }

    /// <summary>
    /// Writes the collected lines to the output, and returns the error, if any. After an error the lines are discarded, and their
    /// <paramref name="records"/> are counted as lost.
    /// </summary>
    private Exception? Flush(int records)
    {
        try
        {
            if (!_lines.Written.IsEmpty)
            {
                _output.Write(_lines.Written);
                (_isStartReported, _unreportedLosses) = (true, 0);
            }

            return null;
        }
        catch (Exception error)
        {
            // Whatever is wrong with the output, it must not end the process.
            if (records > 0 && _unreportedLosses == 0)
            {
                _log.Warn("losing audit records", ("error", error.Message));
            }

            _unreportedLosses += records;
            Interlocked.Add(ref _lost, records);
            return error;
        }
        finally
        {
            _lines.Clear();
        }
    }

    private void AddDueEvents()
    {
        AddEventIf(!_isStartReported, "started");
        AddEventIf(_unreportedLosses > 0, "lost", _unreportedLosses);
    }

    private void AddEventIf(bool isDue, string name, long count = 0)
    {
        if (isDue)
        {
            _lines.AddEvent(_time.GetUtcNow().UtcDateTime, name, count);
        }
    }

    private readonly record struct Entry(FinishedCall Call, IReadOnlyList<byte[]>? LeaseKeys);
}
