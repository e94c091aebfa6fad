using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Quorate.Http.Callers;

namespace Quorate.Http.Tls;

/// <summary>
/// Serves a connection until the CA of its certificate is no longer trusted, or a short-lived certificate has expired without a
/// renewal.
/// </summary>
/// <remarks>
/// Shortly before the expiry, the caller is asked to make its next calls on a new connection. Its running calls are not moved,
/// because Go's client resumes an idle watch at its last event, which may be compacted. They continue as long as the same holder
/// shows later certificates, of any CA that is trusted. That gives nobody a new call, and needs a valid key for the same name at
/// the same address.
/// </remarks>
internal sealed class CertifiedConnection(ConnectionContext connection, TlsHandshakeState attempt, VerifiedCaller caller)
{
    private static readonly TimeSpan s_drainTime = TimeSpan.FromSeconds(10);

    /// <summary>The time in which the calls that an expiry ends can still tell their clients to resume.</summary>
    private static readonly TimeSpan s_lastResponses = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _distrusted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private DateTime _end = attempt.Admission!.End;
    private TaskCompletionSource _renewalDemanded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _serving = Task.CompletedTask;
    private Task _endedOrDistrusted = Task.CompletedTask;
    private Task? _interrupted;

    /// <summary>Whether the connection is only asked to close, because an abort would lose the proposals in flight.</summary>
    public bool IsNeverAborted { get; init; }

    /// <summary>Returns until when the caller has renewed its certificate; null if the connection does not end with it.</summary>
    public Func<DateTime>? RenewedUntil { get; init; }

    public void Distrust() => _distrusted.SetResult();

    /// <summary>
    /// Makes the connection expire within ten seconds unless its holder has renewed by then. It is called when the certificate on
    /// which the connection rests may have lost its CA.
    /// </summary>
    public void DemandRenewal() => Volatile.Read(ref _renewalDemanded).TrySetResult();

    public async Task ServeAsync(ConnectionDelegate next)
    {
        _serving = next(connection);
        _endedOrDistrusted = Task.WhenAny(_serving, _distrusted.Task);
        if (RenewedUntil is not null && await OutlastsCertificateAsync(RenewedUntil).ConfigureAwait(false))
        {
            await EndExpiredAsync().ConfigureAwait(false);
        }
        else
        {
            await _endedOrDistrusted.ConfigureAwait(false);
            await EndDistrustedAsync().ConfigureAwait(false);
        }

        if (!_serving.IsCompleted && !IsNeverAborted)
        {
            connection.Abort();
        }

        await _serving.ConfigureAwait(false);
    }

    private static TimeSpan Until(DateTime time, TimeSpan atMost) =>
        TimeSpan.FromTicks(Math.Clamp((time - DateTime.UtcNow).Ticks, 0, atMost.Ticks));

    private static ConfiguredTaskAwaitable WaitAsync(Task task, TimeSpan limit) =>
        task.WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Returns true at the last expiry, or false as soon as the connection ends or loses its CA.</summary>
    private async Task<bool> OutlastsCertificateAsync(Func<DateTime> renewedUntil)
    {
        if (!await LastsUntilNoticeAsync().ConfigureAwait(false))
        {
            return false;
        }

        attempt.HasNotice = true;
        if (caller.Http2 is { } calls)
        {
            calls.RefuseNewCalls();
        }
        else if (!attempt.IsHttp1)
        {
            RequestClose();
        }

        while (await LastsUntilEndAsync(less: TimeSpan.Zero).ConfigureAwait(false))
        {
            DateTime renewed = renewedUntil();
            if (renewed <= _end || caller.Http2 is { IsEmpty: true })
            {
                return true;
            }

            _end = renewed;
            if (caller.Http2 is null)
            {
                // This ends an idle connection in HTTP/1, and lets a running request be the last.
                RequestClose();
            }

            await LastsUntilNoticeAsync().ConfigureAwait(false);
        }

        return false;
    }

    /// <summary>Waits until shortly before the expiry, and tells the running calls of it.</summary>
    private async Task<bool> LastsUntilNoticeAsync()
    {
        // A caller that has not renewed yet comes back with the same certificate. The notice takes at most a quarter of the time
        // that is left, so it gets further chances to move, but only a few.
        if (!await LastsUntilEndAsync(less: Until(_end, atMost: 4 * s_drainTime) / 4).ConfigureAwait(false))
        {
            return false;
        }

        await caller.GiveExpiryNoticeAsync().ConfigureAwait(false);
        return true;
    }

    private async Task<bool> LastsUntilEndAsync(TimeSpan less)
    {
        while (!_endedOrDistrusted.IsCompleted && DateTime.UtcNow < _end - less)
        {
            // Timers are limited to some weeks, and round down to milliseconds.
            _interrupted ??= Task.WhenAny(_endedOrDistrusted, _renewalDemanded.Task);
            await WaitAsync(_interrupted, Until((_end - less).AddMilliseconds(1), atMost: TimeSpan.FromDays(1)));
            if (_renewalDemanded.Task.IsCompleted)
            {
                // A demand that comes just before the exchange is met too, because the renewals are read after it.
                Volatile.Write(ref _renewalDemanded, new(TaskCreationOptions.RunContinuationsAsynchronously));
                _interrupted = null;
                _end = DateTime.UtcNow + Until(_end, atMost: s_drainTime - s_lastResponses);
            }
        }

        return !_endedOrDistrusted.IsCompleted;
    }

    private async Task EndExpiredAsync()
    {
        ImmutableList<(ServerCallContext Call, Task Ended)> finishing = caller.Finishing;
        RequestClose();
        await WaitAsync(_serving, s_lastResponses);
        if (finishing.Count > 0)
        {
            caller.Http2?.ResetAllExcept([.. finishing.Select(each => each.Call)]);
            await Task.WhenAny(_endedOrDistrusted, WhenAllEndedAsync(finishing.Select(each => each.Ended))).ConfigureAwait(false);
            await WaitAsync(_endedOrDistrusted, s_drainTime);
        }

        static async Task WhenAllEndedAsync(IEnumerable<Task> calls) =>
            await Task.WhenAll(calls).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Closes gracefully, so that a caller with new credentials reconnects without a failed call.</summary>
    private async Task EndDistrustedAsync()
    {
        if (_serving.IsCompleted)
        {
            return;
        }

        attempt.HasNotice = true;
        if (!attempt.IsHttp1)
        {
            RequestClose();
        }

        await WaitAsync(_serving, RenewedUntil is null ? s_drainTime : Until(_end, atMost: s_drainTime));
    }

    private void RequestClose() => connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
}
