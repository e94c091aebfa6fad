namespace Quorate.Mvcc;

/// <summary>
/// Spaces the steps of a job that reads or writes much of the database. While clients write, the job pauses twice as long as each
/// step took, but for at most a second. Unless its steps are very slow, it therefore uses at most a third of the time of the disk
/// and of a processor. While no client writes, it takes only the minimum pause that it passes to <c>End</c>. One thread at a time
/// may use it.
/// </summary>
internal sealed class BackgroundPace(Keyspace keyspace, TimeProvider time)
{
    public const int BytesPerStep = 1 << 20;

    private const int PausePerStep = 2;

    /// <summary>How long after their last write clients still count as writing. It is also the longest pause.</summary>
    private static readonly TimeSpan s_quiet = TimeSpan.FromSeconds(1);

    /// <summary>
    /// An urgent job pauses at most this long for each write since its previous step. From about 1,300 writes a second on, that
    /// limit exceeds the normal pause and has no effect.
    /// </summary>
    private static readonly TimeSpan s_pausePerWrite = TimeSpan.FromMilliseconds(0.5);

    /// <summary>
    /// A step that takes longer than this shows that the disk is busy. Even an urgent job then takes the full pause.
    /// </summary>
    private static readonly TimeSpan s_slowStep = TimeSpan.FromMilliseconds(50);

    private long _revision = keyspace.Revision;
    private long _began = time.GetTimestamp();
    private long _ended = time.GetTimestamp();
    private long? _written;
    private TimeSpan _pause;
    private TimeSpan _waited;
    private long _credit = BytesPerStep;
    private long _free = 64L * BytesPerStep;

    /// <summary>The rest of the pause; zero or less if the next step may begin.</summary>
    public TimeSpan DueIn => _pause - time.GetElapsedTime(_ended);

    /// <summary>Whether an operator waits for the job. It then pauses less while writes are few and the disk keeps up.</summary>
    internal bool IsUrgent { get; init; }

    /// <summary>Whether the job frees memory. While that is short, it does not yield to the writes that fill it.</summary>
    internal bool FreesMemory { get; init; }

    /// <summary>Begins a step and returns true, unless the pause still lasts.</summary>
    public bool TryBegin()
    {
        _began = time.GetTimestamp();
        return DueIn <= TimeSpan.Zero;
    }

    /// <summary>
    /// Ends a step and begins the pause. Returns the duration of the step, without the waits that <c>BeginWait</c> has marked.
    /// </summary>
    /// <param name="least">The minimum length of the pause, which applies even if no client writes.</param>
    public TimeSpan End(TimeSpan least = default)
    {
        _ended = time.GetTimestamp();
        long writes = keyspace.Revision - _revision;
        if (writes != 0)
        {
            (_revision, _written) = (keyspace.Revision, _ended);
        }

        TimeSpan step = time.GetElapsedTime(_began, _ended) - _waited;
        bool isBusy = _written is { } written && time.GetElapsedTime(written, _ended) < s_quiet
            && !(FreesMemory && keyspace.Packer.IsUrgent);
        long owed = isBusy ? Math.Min((PausePerStep * step.Ticks) - _waited.Ticks, s_quiet.Ticks) : 0;
        owed = IsUrgent && step < s_slowStep ? Math.Min(owed, writes * s_pausePerWrite.Ticks) : owed;
        (_pause, _waited) = (TimeSpan.FromTicks(Math.Max(least.Ticks, owed)), TimeSpan.Zero);
        return step;
    }

    /// <summary>
    /// Counts bytes that a job on the thread pool has read, and treats each MiB as a step, after which it pauses if clients are
    /// writing. There are no pauses during the first 64 MiB, so that a short job ends quickly.
    /// </summary>
    public async ValueTask CountAsync(long bytes, CancellationToken cancellation)
    {
        _free -= bytes;
        if ((_credit -= bytes) > 0)
        {
            return;
        }

        if (_free <= 0)
        {
            End();
            await Task.Delay(_pause, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }

        (_credit, _began, _waited) = (BytesPerStep, time.GetTimestamp(), TimeSpan.Zero);
    }

    /// <summary>
    /// Marks the time until the result is disposed as waiting, for example for a slow receiver or for a turn of the scheduler.
    /// That time counts towards the pause and not as work.
    /// </summary>
    internal Wait BeginWait() => new(this, time.GetTimestamp());

    private void EndWait(long began) => _waited += time.GetElapsedTime(began);

    internal readonly struct Wait(BackgroundPace pace, long began) : IDisposable
    {
        public void Dispose() => pace.EndWait(began);
    }
}
