using Google.Protobuf;
using Quorate.Client.Simulation.Core;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Client.Simulation.Joining;

/// <summary>Writes new keys at random members, and remembers those that were acknowledged.</summary>
internal sealed class Writes(Site site)
{
    private bool _isWriting;

    public HashSet<string> Acknowledged { get; } = [];

    public void Begin(string name)
    {
        _isWriting = true;
        site.World.Begin("writer", () => WriteAsync(name, site.World.NewRandom()));
    }

    public void Stop() => _isWriting = false;

    public Finding? FindLost(Machine machine) => FindLost(machine.Member!, []);

    /// <param name="pending">Committed entries that the member has not applied yet.</param>
    public Finding? FindLost(Member member, Entry[] pending)
    {
        var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        using Mvcc.RangeResult state = member.Keyspace.Range(all);
        IEnumerable<ByteString> keys = pending.Where(entry => entry.Type == EntryType.Normal)
            .Select(entry => EntryPayload.Parse(entry.Data)?.Put?.Key).OfType<ByteString>()
            .Concat(state.ToResponse().Kvs.Select(pair => pair.Key));
        return Acknowledged.Except(keys.Select(each => each.ToStringUtf8())).FirstOrDefault() is { } key
            ? new Finding("an acknowledged write is lost", $"{member.Options.Name} lacks {key}")
            : null;
    }

    /// <summary>
    /// Writes new keys through any member that serves clients, including one that does not yet know that it was removed.
    /// </summary>
    private async Task WriteAsync(string name, Random random)
    {
        var caller = new Caller(site.Cluster, random);
        double longestPause = random.Pick(0.4, 1, 3);
        for (int number = 0; _isWriting; number++)
        {
            string key = $"{name}/{number}";
            try
            {
                if (caller.Pick() is { } member)
                {
                    await caller.Propose<PutResponse>(member, new() { Put = new() { Key = ByteString.CopyFromUtf8(key) } });
                    Acknowledged.Add(key);
                }
            }
            catch (Exception error) when (Caller.IsExpected(error))
            {
                // The write may or may not have taken effect.
            }

            await site.World.SleepAsync(random.Seconds(0, longestPause));
        }
    }
}
