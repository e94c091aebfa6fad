using Quorate.Replication.Context;

namespace Quorate.Replication.Loop;

/// <summary>
/// Reports this member's disk as slow if syncs of the write-ahead log are slow for more than a tenth of the time. Each slow sync
/// adds its duration to a debt, and time with fast syncs reduces the debt; the report ends when the debt is paid, or a minute
/// after the last slow sync. A slow sync is ignored if the size of the write, a lack of CPU, the member's start or a
/// defragmentation explains it. The log writer and the member loop share this class under a lock.
/// </summary>
internal sealed class SlowDiskCheck(MemberContext local, Func<bool> isDefragmenting)
{
    /// <summary>The least number of slow syncs for which the disk is reported. Fewer may be a passing disturbance.</summary>
    private const int Few = 3;

    private const int MaxSamples = 10;

    /// <summary>
    /// This many seconds with fast syncs cancel one second of slow ones, so <see cref="_debt"/> grows only if syncs are slow for
    /// more than a tenth of the time.
    /// </summary>
    private const int FastPerSlow = 9;

    /// <summary>The write rate that is expected even of a modest disk. A large write may take correspondingly longer.</summary>
    private const double BytesPerSecond = 20e6;

    private static readonly TimeSpan s_slow = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The upper limit of <see cref="_debt"/>, the time in slow syncs that fast ones must make up for. It bounds the time for
    /// which a disk is still reported after it has recovered.
    /// </summary>
    private static readonly TimeSpan s_maxDebt = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The disk is reported as slow for at most this long after the last slow sync. That ends the report on an idle member, where
    /// no fast syncs follow.
    /// </summary>
    private static readonly TimeSpan s_shownWhileIdle = TimeSpan.FromMinutes(1);

    private readonly TimeProvider _time = local.Options.Time;
    private readonly Lock _gate = new();
    private readonly Queue<TimeSpan> _slow = new();
    private TimeSpan? _median;
    private long _lastSlow;
    private bool _wasLastFast;

    /// <summary>
    /// The time spent in slow syncs that fast ones have not yet made up for, as of the end of the last slow sync.
    /// </summary>
    private TimeSpan _debt;

    private long _lastTick = local.Options.Time.GetTimestamp();
    private long? _began;
    private long _bytes;

    /// <summary>
    /// By how much the member loop's ticks were late in total during the current write. This measures a lack of CPU.
    /// </summary>
    private TimeSpan _schedulingDelay;

    private string? _reported;

    /// <summary>
    /// The debt, reduced for the time since the last slow sync. That time counts only if a fast sync has followed, because time
    /// without any sync says nothing about the disk.
    /// </summary>
    private TimeSpan RemainingDebt => _wasLastFast && _slow.Count > 0
        ? _debt - (_time.GetElapsedTime(_lastSlow, _began ?? _time.GetTimestamp()) / FastPerSlow) : _debt;

    /// <summary>
    /// Called before each write to the log. The first call after <see cref="End"/> begins a measurement, which covers all writes
    /// up to the next sync and the sync itself.
    /// </summary>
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

    /// <summary>
    /// Measures how late the tick is, and adds, updates or removes the finding that the disk is slow. Called on the member loop
    /// at every tick.
    /// </summary>
    public void Tick()
    {
        string? symptom;
        lock (_gate)
        {
            NoteSchedulingDelay();
            _lastTick = _time.GetTimestamp();
            ForgetOld();
            symptom = _median is { } median ? $"recent WAL syncs took {(long)median.TotalMilliseconds} ms" : null;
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
            _wasLastFast = true;
            return;
        }

        NoteSchedulingDelay();
        if (!IsSlow(took) || !local.IsReady || isDefragmenting())
        {
            return;
        }

        _debt = TimeSpan.FromTicks(Math.Clamp((RemainingDebt + took).Ticks, 0, s_maxDebt.Ticks));
        (_lastSlow, _wasLastFast) = (_time.GetTimestamp(), false);
        _slow.Enqueue(took);
        if (_slow.Count > MaxSamples)
        {
            _slow.Dequeue();
        }

        // Report the disk once the recent slow syncs add up to a second, counting each as their median so that one outlier does
        // not decide. That takes ten that are barely slow, or three very slow ones.
        TimeSpan median = _slow.Order().ElementAt((_slow.Count - 1) / 2);
        if (_slow.Count >= Few && _slow.Count * median >= MaxSamples * s_slow)
        {
            _median = median;
        }
    }

    private void NoteSchedulingDelay()
    {
        TimeSpan delay = _time.GetElapsedTime(_lastTick) - local.Options.HeartbeatInterval;
        _schedulingDelay += delay > TimeSpan.Zero ? delay : TimeSpan.Zero;
    }

    /// <summary>
    /// Whether a sync took longer than its size and a lack of CPU explain. The scheduling delay counts twice, because a late tick
    /// reveals only that part of a pause which came after the tick was due.
    /// </summary>
    private bool IsSlow(TimeSpan took) => took > s_slow + TimeSpan.FromSeconds(_bytes / BytesPerSecond) + (2 * _schedulingDelay);

    private void ForgetOld()
    {
        if (RemainingDebt <= TimeSpan.Zero || _time.GetElapsedTime(_lastSlow) >= s_shownWhileIdle)
        {
            _slow.Clear();
            (_debt, _median) = (TimeSpan.Zero, null);
        }
    }
}
