using Grpc.Core;
using Quorate.Protocol.Tenants;

namespace Quorate.Client;

/// <summary>
/// Limits of users and prefixes. Only members of Quorate have these calls; others answer <see cref="StatusCode.Unimplemented"/>.
/// As with permissions, a prefix is not relative to the client's namespace.
/// </summary>
public partial class EtcdClient
{
    /// <summary>A long wait is cut into such pauses, because the limit may be raised, or another member may have room.</summary>
    private static readonly TimeSpan s_longestRatePause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_shortestRatePause = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// Sets a limit; this needs the root role. A call that would exceed the limit then fails with
    /// <see cref="EtcdErrorKind.LimitExceeded"/>, and the client does not repeat it. Only caches, waiting locks and
    /// <c>ReadAllAsync</c> wait for a rate limit; others can use <see cref="EtcdException.RetryAfter"/>.
    /// </summary>
    /// <param name="subject">The name of an existing user, or a prefix of keys, depending on the kind.</param>
    /// <param name="max">0 or more. It may be below the current usage; nothing is deleted because of that.</param>
    public virtual Task SetLimitAsync(LimitKind kind, EtcdBytes subject, long max, CancellationToken cancellation = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(max);
        LimitRequest request = LimitRequestOf(kind, subject);
        request.Limits[0].Max = max;
        return CallLimitsAsync((limits, options) => limits.LimitSetAsync(request, options), isRead: false, cancellation);
    }

    /// <summary>Deletes a limit; this needs the root role. Returns false if it did not exist.</summary>
    public virtual async Task<bool> DeleteLimitAsync(LimitKind kind, EtcdBytes subject, CancellationToken cancellation = default)
    {
        LimitRequest request = LimitRequestOf(kind, subject);
        return await CallLimitsAsync((limits, options) => limits.LimitDeleteAsync(request, options), isRead: false, cancellation)
            .ConfigureAwait(false) is [_];
    }

    /// <summary>Returns a limit and how much of it is used; null if it does not exist, or if the user may not see it.</summary>
    public virtual async Task<LimitInfo?> GetLimitAsync(LimitKind kind, EtcdBytes subject,
        CancellationToken cancellation = default)
    {
        LimitRequest request = LimitRequestOf(kind, subject);
        return await CallLimitsAsync((limits, options) => limits.LimitListAsync(request, options), isRead: true, cancellation)
            .ConfigureAwait(false) is [var found] ? found : null;
    }

    /// <summary>
    /// Lists limits and how much of each is used. The roles root and quorate-observer see all. Other users see their own, and
    /// those of prefixes that they may read.
    /// </summary>
    public virtual Task<IReadOnlyList<LimitInfo>> ListLimitsAsync(CancellationToken cancellation = default) =>
        CallLimitsAsync((limits, options) => limits.LimitListAsync(new LimitRequest(), options), isRead: true, cancellation);

    /// <summary>
    /// Makes a call of a bulk job, and repeats it for as long as a rate limit refuses it. That is safe for writes too, because
    /// such a refusal has no effect.
    /// </summary>
    /// <param name="patience">
    /// Gets the wait that the first refusal names, and returns for how long to repeat the call. Null stands for no limit.
    /// </param>
    internal async Task<T> AtAllowedRateAsync<T>(Func<Task<T>> call, CancellationToken cancellation,
        Func<TimeSpan, TimeSpan?>? patience = null)
    {
        long start = Options.TimeProvider.GetTimestamp();
        TimeSpan? firstWait = null;
        while (true)
        {
            try
            {
                return await call().ConfigureAwait(false);
            }
            catch (EtcdException error) when (error.RetryAfter is { } wait)
            {
                TimeSpan? left = patience?.Invoke(firstWait ??= wait) - Options.TimeProvider.GetElapsedTime(start);
                if (left <= TimeSpan.Zero)
                {
                    throw;
                }

                Options.WaitsForRate?.Invoke(error);
                TimeSpan wanted = left < wait ? left.Value : wait;
                var pause = new TimeSpan(Math.Clamp(wanted.Ticks, s_shortestRatePause.Ticks, s_longestRatePause.Ticks));
                await Task.Delay(pause, Options.TimeProvider, cancellation).ConfigureAwait(false);
            }
        }
    }

    private static LimitRequest LimitRequestOf(LimitKind kind, EtcdBytes subject) =>
        new() { Limits = { new Limit { Kind = (Limit.Types.Kind)kind, Subject = subject.Wire } } };

    private async Task<IReadOnlyList<LimitInfo>> CallLimitsAsync(
        Func<Limits.LimitsClient, CallOptions, AsyncUnaryCall<LimitResponse>> call, bool isRead, CancellationToken cancellation)
    {
        LimitResponse response = await CallAsync((calls, options) => call(new Limits.LimitsClient(calls), options), isRead,
            cancellation).ConfigureAwait(false);
        return [.. response.Limits.Select(limit =>
            new LimitInfo((LimitKind)limit.Kind, EtcdBytes.Of(limit.Subject), limit.Max, limit.Used, limit.Refusals))];
    }
}
