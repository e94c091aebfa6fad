using Quorate.Replication.Running;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Keeps the reservations of writes whose outcome is unknown, until the writes have been applied or can be assumed lost. It is
/// thread-safe.
/// </summary>
/// <param name="release">Releases the reservations, so that other requests can use that part of their limits.</param>
internal sealed class UncertainWriteReservations(Member member, Action<LimitReservation[]> release)
{
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly List<LimitReservation> _claims = [];
    private bool _isWaiting;

    /// <summary>
    /// The reservations that <c>ReleaseAllAsync</c> will release at the end of its current wait; null if there are none. They are
    /// kept in a field so that they are still released if that task fails and the supervisor restarts it.
    /// </summary>
    private LimitReservation[]? _releasing;

    public void Add(LimitReservation[] claims)
    {
        lock (_lock)
        {
            _claims.AddRange(claims);
            if (_isWaiting)
            {
                return;
            }

            _isWaiting = true;
        }

        member.Options.Supervisor.Run("tenant-limits", ReleaseAllAsync, CancellationToken.None);
    }

    private async Task ReleaseAllAsync()
    {
        while ((_releasing ??= Take()) is { } claims)
        {
            // A read barrier covers only committed entries, and these writes may still be uncommitted in a log. So wait until the
            // cluster works, give it a request timeout to commit them, and then catch up again.
            await PassBarrierAsync().ConfigureAwait(false);
            await Task.Delay(member.Options.RequestTimeout, member.Options.Time).ConfigureAwait(false);
            await PassBarrierAsync().ConfigureAwait(false);
            _releasing = null;
            release(claims);
        }
    }

    private LimitReservation[]? Take()
    {
        lock (_lock)
        {
            LimitReservation[] claims = [.. _claims];
            _claims.Clear();
            _isWaiting = claims.Length > 0;
            return _isWaiting ? claims : null;
        }
    }

    /// <summary>Completes when a read barrier has succeeded, or the member has stopped.</summary>
    private async Task PassBarrierAsync()
    {
        while (true)
        {
            try
            {
                await member.ReadBarrierAsync(CancellationToken.None).ConfigureAwait(false);
                return;
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.ServerStopped)
            {
                return;
            }
            catch (EtcdException)
            {
                await Task.Delay(s_retryDelay, member.Options.Time).ConfigureAwait(false);
            }
        }
    }
}
