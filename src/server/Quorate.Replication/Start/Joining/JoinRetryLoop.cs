using Quorate.Replication.Context;

namespace Quorate.Replication.Start.Joining;

/// <summary>Repeats a step until the work is done. It pauses after a step that has to wait, and logs the reason.</summary>
internal sealed class JoinRetryLoop(MemberOptions options, MemberLogger log)
{
    private static readonly TimeSpan s_shortestPause = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_sparePause = TimeSpan.FromSeconds(4);

    /// <summary>
    /// A reason to wait is logged only if it occurs again this long after it first did, because short waits are part of every
    /// join.
    /// </summary>
    private static readonly TimeSpan s_quietTime = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan s_lastingTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_logInterval = TimeSpan.FromSeconds(15);

    private readonly TimeProvider _time = options.Time;

    /// <summary>
    /// For each reason to wait that has occurred since the last successful step: the total waiting time at which it is logged
    /// next.
    /// </summary>
    private readonly Dictionary<string, TimeSpan> _nextLines = [];
    private (string? Remedy, long Since) _reason;
    private string? _spareCause;

    /// <summary>
    /// Called after each attempt of a step. Its argument is the step's exception if the attempts have been failing with the same
    /// <see cref="JoinWaitException.Remedy"/> for at least 5 s. It is null before that, without a remedy, and after a success.
    /// </summary>
    public required Action<JoinWaitException?> Stuck { get; init; }

    /// <param name="step">
    /// Returns true if the work is done, and false if it has made progress and must be called again. It throws a
    /// <see cref="JoinWaitException"/> if it has to wait.
    /// </param>
    public async Task RunAsync(Func<Task<bool>> step, CancellationToken cancellation)
    {
        long since = _time.GetTimestamp();
        while (true)
        {
            TimeSpan longest = s_longestPause;
            try
            {
                bool isDone = await step().ConfigureAwait(false);
                Stuck(null);
                if (isDone)
                {
                    return;
                }

                (since, _reason) = (_time.GetTimestamp(), default);
                _nextLines.Clear();
            }
            catch (JoinWaitException wait)
            {
                cancellation.ThrowIfCancellationRequested();
                if (_reason.Remedy != wait.Remedy)
                {
                    _reason = (wait.Remedy, _time.GetTimestamp());
                }

                if (wait.IsSpare)
                {
                    longest = s_sparePause;
                }

                Log(wait, _time.GetElapsedTime(since));
                Stuck(wait.Remedy is not null && _time.GetElapsedTime(_reason.Since) >= s_lastingTime ? wait : null);
            }

            // The pause grows with the time since the last successful step. It is random, so that members that were started
            // together do not keep making their requests at the same moment.
            long pause = Math.Clamp(_time.GetElapsedTime(since).Ticks / 8, s_shortestPause.Ticks, longest.Ticks);
            await _time.PauseAsync(new TimeSpan(options.Random.NextInt64(pause / 2, pause)), cancellation).ConfigureAwait(false);
        }
    }

    private void Log(JoinWaitException wait, TimeSpan waited)
    {
        if (_nextLines.TryAdd(wait.Message, waited + s_quietTime) || waited < _nextLines[wait.Message])
        {
            return;
        }

        if (wait.IsSpare && wait.Cause == _spareCause)
        {
            return;
        }

        _spareCause = wait.IsSpare ? wait.Cause : null;
        _nextLines[wait.Message] = waited + s_logInterval;
        (string, object?)[] fields = wait.Remedy is null ? [("cause", wait.Cause)]
            : [("cause", wait.Cause), ("remedy", wait.Remedy)];
        if (wait.IsSpare || (waited < s_logInterval && !wait.NeedsOperator))
        {
            log.Info(wait.Message, fields);
        }
        else
        {
            log.Warn(wait.Message, fields);
        }
    }
}
