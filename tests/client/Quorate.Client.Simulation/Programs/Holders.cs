using Quorate.Client.Simulation.Core;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Simulation.Programs;

/// <summary>
/// Checks mutual exclusion: the client library must tell a lock holder that the lock is lost before the lock's key disappears. A
/// later notification is allowed only if an operator deleted the key, revoked its lease or restored a backup.
/// </summary>
internal sealed class Holders
{
    private const string Untold = "a holder loses its key before it is told";

    private readonly World _world;
    private readonly Etcd _etcd;
    private readonly List<Holding> _holdings = [];
    private readonly Dictionary<(string Name, int Rewinds), long> _fencingNumbers = [];

    public Holders(World world, Etcd etcd)
    {
        (_world, _etcd) = (world, etcd);
        etcd.Deleted += pair =>
        {
            Holding? holding = _holdings.Find(each => !each.IsTold && each.Revision == pair.CreateRevision
                && each.Key == pair.Key.ToStringUtf8());
            world.Expect(holding is null || etcd.IsOperatorsDoing(pair), Untold, $"{holding}");
        };
    }

    /// <summary>How many times a client has acquired a lock or won an election.</summary>
    public int Count { get; private set; }

    /// <summary>
    /// Holds a lock until <paramref name="work"/> ends or the client library signals that the lock is lost. If the lock's key has
    /// been deleted, waits for that signal even after the work has ended.
    /// </summary>
    public async Task HoldAsync(Holding holding, Task work)
    {
        Add(holding);
        await work.WaitAsync(holding.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!HasKey(holding))
        {
            await Task.Delay(Timeout.Infinite, holding.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _holdings.Remove(holding);
        _world.Write(holding.Holder, $"releases {holding.Key}{(holding.IsTold ? ", as it was told" : "")}");
    }

    public IEnumerable<Holding> Of(string name) => _holdings.Where(holding => holding.Name == name && !holding.IsTold);

    /// <inheritdoc cref="ClientProgram.Check"/>
    public Finding? Check() => _holdings.Find(holding => !holding.IsTold && !HasKey(holding)) is { } unaware
        ? new Finding("a holder is never told that its key is gone", $"{unaware}") : null;

    private bool HasKey(Holding holding) => _etcd.History.Find(holding.Key)?.CreateRevision == holding.Revision;

    private void Add(Holding holding)
    {
        _world.Write(holding.Holder, $"holds {holding.Key}@{holding.Revision}");
        _holdings.Add(holding);
        Count++;
        if (holding.IsTold)
        {
            return;
        }

        if (!HasKey(holding))
        {
            KeyValue? last = _etcd.History.Find(holding.Key, holding.Revision);
            _world.Expect(last is not null && _etcd.IsOperatorsDoing(last), Untold, $"{holding}, before it got the lock");
            return;
        }

        Holding[] all = [.. Of(holding.Name).Where(HasKey)];
        _world.Expect(all.Sum(each => each.Share) <= 1, "a lock has too many holders", string.Join<Holding>(", ", all));
        if (holding.Share == 1)
        {
            long last = _fencingNumbers.GetValueOrDefault((holding.Name, _etcd.Rewinds));
            _world.Expect(holding.Revision > last, "a fencing number does not rise", $"{holding} after {last}");
            _fencingNumbers[(holding.Name, _etcd.Rewinds)] = holding.Revision;
        }
    }
}
