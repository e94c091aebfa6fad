using Google.Protobuf;
using Quorate.Client.Simulation.Core;
using Quorate.Protocol;
using Quorate.Replication.Membership;
using Quorate.Server.Replication;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Client.Simulation.Joining;

/// <summary>
/// One simulation run with a <see cref="CarelessOperator"/> on a sound network. The hosts must not serve two clusters, no remedy
/// may remove the only copy of the data, and the procedure must succeed once the operator has made up for the mistakes.
/// </summary>
internal sealed class CarelessRun : IRun
{
    private const int Rounds = 2;

    private static readonly TimeSpan s_tick = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan s_timeToReport = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(120);

    private readonly Site _site;
    private readonly Random _random;
    private readonly bool _usesJoin;
    private readonly CarelessOperator _operator;

    /// <inheritdoc cref="JoiningRun(int, TextWriter)"/>
    public CarelessRun(int seed, TextWriter? lines)
    {
        World = new World(seed, lines);
        (_site, _random) = (new Site(World), World.NewRandom());
        _usesJoin = seed % 3 != 0;
        _operator = new CarelessOperator(_site, _usesJoin, World.NewRandom());
    }

    public World World { get; }

    public IEnumerable<(string What, int Count)> Counts => _site.Counts.Select(pair => (pair.Key, pair.Value));

    private IReadOnlyList<Machine> Hosts => _site.Hosts;

    private bool IsWhole => Hosts.All(host => host.IsServing && LineageOf(host) == LineageOf(Hosts[0])
        && host.Member!.LeaderId != 0 && host.Member.Cluster.Voters.Length == Hosts.Count);

    public async Task RunAsync()
    {
        await FoundAsync();
        for (int round = 0; round < Rounds; round++)
        {
            Machine source = _random.Pick(Hosts);
            var key = ByteString.CopyFromUtf8($"round{round}");
            byte[] snapshot = await WriteAndSaveAsync(source, key);
            foreach (Action step in _operator.Plan(source, snapshot))
            {
                Take(step);
                await RunForAsync(_random.Seconds(0, _random.Pick(0, 0.1, 3)));
            }

            await RunForAsync(s_timeToReport);
            CheckRemedies(source);
            Repair(source, snapshot);
            await AwaitAsync(() => IsWhole, "a corrected procedure does not finish");
            await AwaitAsync(() => Hosts.All(host => Has(host, key)), "an acknowledged write is lost");
            await DamageAsync(source);
            foreach (Machine host in Hosts.Where(host => host.KeepsForceFlag))
            {
                await RebootWithForceFlagAsync(host, ByteString.CopyFromUtf8($"round{round} without {host.Name}"));
            }
        }

        for (int round = 0; _usesJoin && round < Rounds; round++)
        {
            await ForceLaggingSurvivorAsync(_random.Pick(Hosts), ByteString.CopyFromUtf8($"survivor{round}"));
        }
    }

    public void Dispose() => _site.Etcd.Stop();

    private static Lineage? LineageOf(Machine host) => host.IsUp ? (host.Member as Member)?.Lineage : null;

    private static bool Has(Machine host, ByteString key)
    {
        using Mvcc.RangeResult result = host.Member!.Keyspace.Range(new RangeRequest { Key = key });
        return result.ToResponse().Count == 1;
    }

    private async Task FoundAsync()
    {
        for (int count = _random.Pick(3, 3, 3, 5); count > 0; count--)
        {
            _site.AddHost().MayBeMisplaced = true;
        }

        bool isAged = _site.Etcd.MaybeAge(Hosts, host => _usesJoin ? _site.NameOf(host) : host.Name);
        Hosts.ToList().ForEach(_usesJoin ? _site.Start : host => host.StartNewCluster(Hosts));
        await RunForAsync(s_tick);
        if (!isAged && Hosts[0].Joiner?.Founder is { } founder)
        {
            await ResultAsync(founder.FoundAsync(founder.Describe().Run, Hosts.Count));
        }

        await AwaitAsync(() => IsWhole, "no cluster is founded");
    }

    private async Task<byte[]> WriteAndSaveAsync(Machine host, ByteString key)
    {
        await WriteAsync(host, key);
        using BoltReadTransaction snapshot = await ResultAsync(host.Member!.SnapshotAsync(CancellationToken.None));
        using var database = new MemoryStream();
        snapshot.CopyTo(part => database.Write(part));
        return database.ToArray();
    }

    /// <summary>Runs a step. With bootstrap flags, a member decides at once whether it starts.</summary>
    private void Take(Action step)
    {
        Machine[] empty = [.. Hosts.Where(host => host.Id is null)];
        bool hasRestored = Hosts.Any(host => LineageOf(host) is { Origin: LineageOrigin.Restored });
        step();
        World.Expect(_usesJoin || !hasRestored || !empty.Any(host => LineageOf(host) is { Origin: LineageOrigin.Founded }),
            "an empty member bootstraps beside a restored one", string.Join("; ", Hosts));
    }

    private void CheckRemedies(Machine source)
    {
        foreach (Machine host in Hosts.Where(host => host.IsServing && Lineage.Differ(LineageOf(host), LineageOf(source))))
        {
            Concern? removal = host.Member!.Verdict.Concerns.FirstOrDefault(concern =>
                concern.Command?.Split(' ') is [_, "member", "remove" or "replace", ..]
                && host.Member.Cluster.Members[concern.MemberId].PeerUrls.Contains(source.Url));
            World.Expect(removal is null, "a remedy removes the only copy of the data", $"{host.Name}: {removal}");
        }

        // An operator in a hurry follows the first sentence.
        if (source.Refusal is BootstrapException { Advice: { } advice })
        {
            _site.Count("refused starts");
            World.Expect(advice.Split(". ")[0].Contains("stop all members of the other cluster", StringComparison.Ordinal),
                "a remedy gives up the data, or leaves two clusters", advice);
        }
    }

    private void Repair(Machine source, byte[] snapshot)
    {
        World.Write("operator", $"keeps the data of {source.Name}");
        Lineage? wanted = LineageOf(source);
        foreach (Machine host in Hosts)
        {
            if (!_usesJoin)
            {
                _operator.Restore(host, snapshot);
            }
            else if (host != source && (wanted is null || LineageOf(host) != wanted))
            {
                _operator.Empty(host);
            }
        }

        _operator.StartAll();
    }

    /// <summary>Has a member repair its database, within the process that may have been started for a recovery.</summary>
    private async Task DamageAsync(Machine host)
    {
        (Lineage? lineage, Member damaged) = (LineageOf(host), host.Member!);
        host.FindDatabaseLost();
        await AwaitAsync(() => host.Refusal is not null || (IsWhole && host.Member != damaged), "a repair does not finish");
        Require(LineageOf(host) == lineage && host.Refusal is null, "a repair repeats a recovery");
    }

    /// <summary>The others acknowledge a write while the host is down. Then they may reboot too, and be slower than it.</summary>
    private async Task RebootWithForceFlagAsync(Machine host, ByteString key)
    {
        await AwaitAsync(() => IsWhole, "a reboot does not finish");
        await WriteAndSaveAsync(await StopAndAwaitLeaderAsync(host), key);
        Hosts.Where(_ => _random.Chance(0.6)).ToList().ForEach(_operator.Stop);
        _operator.Start(host);
        await RunForAsync(_random.Seconds(0, 5));
        _operator.StartAll();
        await AwaitAsync(() => IsWhole && Hosts.All(each => Has(each, key)), "a forgotten force flag loses a write");
    }

    /// <summary>
    /// The others acknowledge writes while the host is down, and are then lost for good. The operator forces the host, whose
    /// power may fail during that start. No member of the new cluster may use a revision or a term of the old one again.
    /// </summary>
    private async Task ForceLaggingSurvivorAsync(Machine survivor, ByteString kept)
    {
        await AwaitAsync(() => IsWhole, "a reboot does not finish");
        await WriteAsync(survivor, kept);
        Machine leader = await StopAndAwaitLeaderAsync(survivor);
        long used = 0;
        for (int count = _random.Next(1, 5); count > 0; count--)
        {
            used = await WriteAsync(leader, ByteString.CopyFromUtf8("missed"));
        }

        ulong term = leader.Member!.Term;
        Hosts.Where(host => host != survivor).ToList().ForEach(_operator.Empty);
        _operator.Recover(survivor);
        if (_random.Chance(0.7))
        {
            survivor.CrashAfter(_random.Next(60), _random.Pick(Enum.GetValues<CrashLoss>()));
        }

        _site.Count("forced survivors that lag");
        _operator.StartAll();
        await AwaitAsync(() => IsWhole && Hosts.All(host => Has(host, kept)), "a forced start loses a write, or does not finish");
        foreach (Machine host in Hosts)
        {
            long revision = await WriteAsync(host, kept);
            Require(revision > used, "a revision is used twice");
            Require(host.Member!.Term > term, "a term is used twice");
            used = revision;
        }
    }

    private async Task<Machine> StopAndAwaitLeaderAsync(Machine stopped)
    {
        _operator.Stop(stopped);
        Machine? leader = null;
        await AwaitAsync(
            () => (leader = Hosts.FirstOrDefault(each => each is { IsServing: true, Member.IsLeader: true })) is not null,
            "no leader is elected");
        return leader!;
    }

    /// <summary>Returns the revision of the write, as the host has applied it.</summary>
    private async Task<long> WriteAsync(Machine host, ByteString key)
    {
        await ResultAsync(host.Member!.ProposeAsync(new() { Put = new() { Key = key } }, CancellationToken.None).AsTask());
        return host.Member.Keyspace.Revision;
    }

    private async Task<T> ResultAsync<T>(Task<T> call)
    {
        await AwaitAsync(() => call.IsCompleted, "a call does not finish");
        return await call;
    }

    private Task RunForAsync(TimeSpan time)
    {
        TimeSpan end = World.Now + time;
        return AwaitAsync(() => World.Now >= end, "time stands still");
    }

    private async Task AwaitAsync(Func<bool> condition, string rule)
    {
        for (TimeSpan end = World.Now + s_limit; !condition();)
        {
            Require(World.Now < end, rule);
            await World.RunAsync(s_tick);
            if (_site.Cluster.Failure is { } failure)
            {
                throw new Finding("a member fails", failure.ToString());
            }

            int quorums = Hosts.Where(host => host.IsServing && !host.Member!.IsLearner).GroupBy(LineageOf)
                .Count(side => side.Any(host => side.Count() > host.Member!.Cluster.Voters.Length / 2));
            Require(quorums <= 1, "the hosts serve two clusters");
            foreach (Machine host in Hosts.Except(_operator.Stopped).Where(host => !host.IsUp && _random.Chance(0.02)))
            {
                Take(host.StartIfDown);
            }
        }
    }

    private void Require(bool condition, string rule) =>
        World.Report(condition ? null : new Finding(rule, string.Join("; ", Hosts.Select(host => $"{host} {LineageOf(host)}"))));
}
