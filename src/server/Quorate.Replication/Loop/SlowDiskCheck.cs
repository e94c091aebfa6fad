namespace Quorate.Replication.Loop;

/// <summary>
/// Reports this member's disk if syncs of the write-ahead log keep taking long, or if one hangs. A slow sync is ignored if its
/// size, a lack of CPU, the start or a defragmentation explains it. The log writer and the member loop share it under a lock.
/// </summary>
internal sealed class SlowDiskCheck(MemberContext local, Func<bool> isDefragmenting)
{
    /// <summary>This many slow syncs are no hiccup, and this many fast ones in a row are a recovery.</summary>
    private const int Few = 3;

    private const int MaxSamples = 10;

    /// <summary>Even a modest disk writes this much.</summary>
    private const double BytesPerSecond = 20e6;

    private static readonly TimeSpan s_slow = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_hanging = TimeSpan.FromSeconds(3);

    /// <summary>How long a finding outlasts the last slow sync if later ones were fast, and if there were none.</summary>
    private static readonly (TimeSpan Recovered, TimeSpan Idle) s_shown = (TimeSpan.FromSeconds(10), TimeSpan.FromMinutes(1));

    private readonly TimeProvider _time = local.Options.Time;
    private readonly Lock _gate = new();
    private readonly Queue<TimeSpan> _slow = new();
    private (TimeSpan Median, long Timestamp)? _finding;
    private long _lastSlow;
    private long _fastInRow;
    private long _lastTick = local.Options.Time.GetTimestamp();
    private long? _began;
    private long _bytes;

    /// <summary>The total delay of the ticks during the write in flight.</summary>
    private TimeSpan _schedulingDelay;

    private string? _reported;

    /// <summary>Called before each write to the log. The first call after <see cref="End"/> starts the clock.</summary>
    public void Writing(long bytes, long timestamp)
    {
        lock (_gate)
        {
            if (_began is null)
            {
                (_began, _bytes, _schedulingDelay) = (timestamp, 0, TimeSpan.Zero);
            }

            _bytes += bytes;
        }
    }

    public void End(bool hasSynced)
    {
        lock (_gate)
        {
            if (hasSynced && _began is { } began)
            {
                NoteSync(_time.GetElapsedTime(began));
            }

            _began = null;
        }
    }

    /// <summary>Called on the member loop at every tick.</summary>
    public void Tick()
    {
        string? symptom;
        lock (_gate)
        {
            NoteSchedulingDelay();
            _lastTick = _time.GetTimestamp();
            ForgetOld();
            symptom = FindSymptom();
        }

        if (symptom != _reported)
        {
            _reported = symptom;
            local.Findings.Report("syncs", symptom is null ? [] : [new Concern(ConcernKind.SlowDisk, local.Id,
                $"The disk of {local.Options.Name} is slow: {symptom}. Check it for errors, other load and I/O limits, or move "
                + "the member to a faster disk")]);
        }
    }

    private void NoteSync(TimeSpan took)
    {
        if (took <= s_slow)
        {
            if (++_fastInRow == Few)
            {
                _slow.Clear();
            }

            return;
        }

        NoteSchedulingDelay();
        if (!Exceeds(took, s_slow) || !local.IsReady || isDefragmenting())
        {
            return;
        }

        (_lastSlow, _fastInRow) = (_time.GetTimestamp(), 0);
        _slow.Enqueue(took);
        if (_slow.Count > MaxSamples)
        {
            _slow.Dequeue();
        }

        // The closer the syncs are to the limit, the more of them it takes.
        TimeSpan median = _slow.Order().ElementAt((_slow.Count - 1) / 2);
        if (_slow.Count >= Few && _slow.Count * median >= MaxSamples * s_slow)
        {
            _finding = (median, _lastSlow);
        }
    }

    private void NoteSchedulingDelay()
    {
        TimeSpan delay = _time.GetElapsedTime(_lastTick) - local.Options.HeartbeatInterval;
        _schedulingDelay += delay > TimeSpan.Zero ? delay : TimeSpan.Zero;
    }

    /// <summary>The delay counts twice, because a tick shows only the part of a pause after it was due.</summary>
    private bool Exceeds(TimeSpan took, TimeSpan limit) =>
        took > limit + TimeSpan.FromSeconds(_bytes / BytesPerSecond) + (2 * _schedulingDelay);

    private void ForgetOld()
    {
        if (_time.GetElapsedTime(_lastSlow) >= s_shown.Idle)
        {
            _slow.Clear();
        }

        if (_finding is { } found
            && _time.GetElapsedTime(found.Timestamp) >= (_fastInRow >= Few ? s_shown.Recovered : s_shown.Idle))
        {
            _finding = null;
        }
    }

    private string? FindSymptom()
    {
        // A write that waits for free space has its own concern.
        if (_began is { } began && _time.GetElapsedTime(began) is var waited && Exceeds(waited, s_hanging)
            && local.Disk.Wait.Reason is null)
        {
            return $"a WAL sync has not returned for {(long)waited.TotalSeconds} s";
        }

        return _finding is { } found ? $"recent WAL syncs took {(long)found.Median.TotalMilliseconds} ms" : null;
    }
}
