using Quorate.Diagnostics.Supervision;

namespace Quorate.Http.Rpc;

/// <summary>
/// Tells the streams that require a leader when there is none (spec 02 §7.6). One loop checks for all of them, as long as there
/// are any.
/// </summary>
internal sealed class LeaderLossNotifier(Func<Task<bool>> hasLeader, TimeSpan interval, TimeProvider time, Supervisor supervisor)
{
    /// <summary>
    /// The number of consecutive checks without a leader after which the streams are told. One check is not enough, because an
    /// ordinary election should not end them.
    /// </summary>
    private const int Checks = 3;

    private readonly Lock _lock = new();
    private CancellationTokenSource _lost = new();
    private int _streams;
    private bool _isChecking;

    public Subscription Subscribe()
    {
        lock (_lock)
        {
            if (!_isChecking)
            {
                supervisor.Run("leader-check", CheckAsync, CancellationToken.None);
                _isChecking = true;
            }

            _streams++;
            return new Subscription(this, _lost.Token);
        }
    }

    private async Task CheckAsync()
    {
        for (int missing = 0; ;)
        {
            await Task.Delay(interval, time).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            missing = await hasLeader().ConfigureAwait(false) ? 0 : missing + 1;
            CancellationTokenSource? lost = null;
            lock (_lock)
            {
                if (_streams == 0)
                {
                    _isChecking = false;
                    return;
                }

                if (missing >= Checks)
                {
                    (lost, _lost) = (_lost, new CancellationTokenSource());
                }
            }

            if (lost is not null)
            {
                await lost.CancelAsync().ConfigureAwait(false);
            }
        }
    }

    private void Unsubscribe()
    {
        lock (_lock)
        {
            _streams--;
        }
    }

    /// <summary>
    /// A stream's registration, whose token is cancelled when the leader is lost. The default value is for a stream that requires
    /// no leader.
    /// </summary>
    public readonly struct Subscription(LeaderLossNotifier? owner, CancellationToken lost) : IDisposable
    {
        public CancellationToken Lost => lost;

        public void Dispose() => owner?.Unsubscribe();
    }
}
