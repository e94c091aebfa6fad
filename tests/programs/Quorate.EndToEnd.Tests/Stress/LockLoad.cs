using Quorate.EndToEnd.Tests.Stress.Routes;
using Quorate.Simulation.Histories;
using Quorate.Simulation.Histories.Coordination;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Contenders for one lock, and an observer and a watcher on each route. They are the simulator's clients.</summary>
internal sealed class LockLoad : IAsyncDisposable
{
    private const int Contenders = 3;
    private const long LongTtl = 300;

    private static readonly TimeSpan s_longestPause = TimeSpan.FromMilliseconds(600);

    private readonly NetworkRoute[] _routes;
    private readonly RecordedStreams[] _observers;
    private readonly CancellationTokenSource _ended = new();
    private readonly Random _random;
    private readonly string _name;
    private readonly Task _streams;
    private readonly Task _contenders;
    private volatile bool _isFinishing;

    /// <param name="routes">The load disposes them.</param>
    public LockLoad(string prefix, NetworkRoute[] routes, int seed)
    {
        (History, _name, _routes, _random) = (new CoordinationHistory(prefix), prefix + "queue", routes, new Random(seed));
        _observers = [.. routes.Select(route => new RecordedStreams(History, _name, () => route, TimeProvider.System))];
        _streams = Task.WhenAll(_observers.Select(observer => observer.RunAsync(_ended.Token)));
        _contenders = Task.WhenAll(Enumerable.Range(0, Contenders).Select(_ => ContendAsync(new Random(_random.Next()))));
    }

    public CoordinationHistory History { get; }

    public IRoute[] RoutesTo(string name) => [.. _routes.Where(route => route.Name.StartsWith(name, StringComparison.Ordinal))];

    /// <summary>Opens a session whose lease outlasts a fault.</summary>
    public async Task<RecordedSession> OpenSessionAsync(IRoute route)
    {
        RecordedSession? session = null;
        await PersistAsync(() => (session = new(History, _random.NextInt64(1, long.MaxValue))).OpenAsync(route, LongTtl));
        return session!;
    }

    /// <summary>Repeats a call until it succeeds.</summary>
    public static Task PersistAsync(Func<Task> call)
    {
        string error = "";
        return Eventually.HoldsAsync(async () =>
        {
            try
            {
                await call();
                return true;
            }
            catch (CallFailedException failure)
            {
                error = failure.Message;
                return false;
            }
        }, () => error);
    }

    /// <summary>Lets the contenders finish, elects a last leader, and requires every observer to show it.</summary>
    public async Task FinishAsync()
    {
        _isFinishing = true;
        await _contenders;
        RecordedSession last = await OpenSessionAsync(_routes[0]);
        await PersistAsync(() => last.AcquireAsync(_routes[0], _name, isCampaign: true, default));
        await Eventually.HoldsAsync(() => !Stale().Any(), () => $"stale observer: {string.Join(", ", Stale())}");
        await _ended.CancelAsync();
        await _streams;
        await PersistAsync(() => last.RevokeAsync(_routes[0]));

        IEnumerable<string> Stale() =>
            _routes.Where((_, index) => _observers[index].Leader != last.KeyIn(_name)).Select(route => route.Name);
    }

    /// <summary>Fails with an example of each kind of broken promise.</summary>
    public void AssertExplainedBy(IEnumerable<StoredChange> changes, long compacted)
    {
        string[] examples = [.. new CoordinationChecker(History, changes, compacted).Check()
            .GroupBy(finding => finding.Split(':')[0]).Select(kind => $"{kind.Count()} times {kind.First()}")];
        Assert.True(examples.Length == 0, string.Join('\n', examples));
    }

    public async ValueTask DisposeAsync()
    {
        _isFinishing = true;
        await Task.WhenAll(_ended.CancelAsync(), _streams, _contenders);
        Array.ForEach(_routes, route => route.Dispose());
        _ended.Dispose();
    }

    private async Task ContendAsync(Random random)
    {
        var contender = new RandomContender(History, _name, () => _routes, TimeProvider.System, s_longestPause, random);
        while (!_isFinishing)
        {
            await contender.RunOnceAsync();
        }
    }
}
