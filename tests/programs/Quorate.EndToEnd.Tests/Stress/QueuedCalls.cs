using Quorate.Protocol;
using Quorate.Simulation.Histories.Coordination;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Locks that one session holds while another waits for them at the victim of a fault.</summary>
/// <param name="healthy">A route that the fault does not affect.</param>
internal sealed class QueuedCalls(LockLoad load, IRoute healthy, RecordedSession holder, RecordedSession waiter)
{
    private const int Locks = 12;

    private readonly string _prefix = holder.KeyIn(load.History.Prefix + "held") + "/";
    private Task[] _calls = [];

    private string[] Names => [.. Enumerable.Range(0, Locks).Select(number => $"{_prefix}{number}")];

    public static async Task<QueuedCalls> HoldAsync(LockLoad load, IRoute healthy)
    {
        RecordedSession holder = await load.OpenSessionAsync(healthy);
        var queued = new QueuedCalls(load, healthy, holder, await load.OpenSessionAsync(healthy));
        await Task.WhenAll(queued.Names.Select(name =>
            LockLoad.PersistAsync(() => holder.AcquireAsync(healthy, name, isCampaign: false, default))));
        return queued;
    }

    /// <summary>Returns when each call is in its queue or has failed.</summary>
    public Task QueueAsync(params IRoute[] routes)
    {
        _calls = [.. Names.Select((name, i) => waiter.AcquireAsync(routes[i % routes.Length], name, i % 3 == 0, default))];
        return LockLoad.PersistAsync(() => Eventually.HoldsAsync(async () =>
            (await ReadAsync(healthy)).Count + _calls.Count(call => call.IsCompleted) >= 2 * Locks));
    }

    /// <summary>Stops the member of the waiting calls in order, which must take their keys out of the queues.</summary>
    public async Task AbandonAsync(Func<Task> stop)
    {
        string[] waiting = [.. Names.Where((_, index) => !_calls[index].IsCompleted)];
        await stop();
        await EndedAsync();
        await LockLoad.PersistAsync(() => waiter.AbandonAsync(healthy, waiting));
        await ReleaseAsync();
        await EndWaiterAsync();
    }

    public Task ReleaseAsync() => LockLoad.PersistAsync(() => holder.RevokeAsync(healthy));

    public Task EndWaiterAsync() => LockLoad.PersistAsync(() => waiter.RevokeAsync(healthy));

    public Task NoteLagAsync(IRoute route) => LockLoad.PersistAsync(async () => load.History.Lags.Enqueue(
        (route.Name, (await ReadAsync(healthy)).Header.Revision, (await ReadAsync(route)).Header.Revision)));

    public async Task EndedAsync() => await Task.WhenAll(_calls).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task<RangeResponse> ReadAsync(IRoute route) => (RangeResponse)await route.CallAsync(
        new RangeRequest { Key = Endpoint.Bytes(_prefix), RangeEnd = Endpoint.EndOf(_prefix), Serializable = true }, default);
}
