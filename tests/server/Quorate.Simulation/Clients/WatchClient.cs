using Google.Protobuf;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Cluster;

namespace Quorate.Simulation.Clients;

/// <summary>
/// Watches all keys on one member after another, and resumes each watch where the previous one ended. The events must match the
/// committed key changes exactly, in order and without gaps or duplicates (invariant N17 of spec 08 §20.4).
/// </summary>
internal sealed class WatchClient(ClusterOfMachines cluster, Random random)
{
    private long _next = cluster.Truth.First + 1;

    public long Events { get; private set; }

    /// <summary>Whether it avoids members without a leader, such as one that has never learnt of its removal.</summary>
    public bool RequiresLeader { get; set; }

    public async Task RunAsync()
    {
        while (!cluster.HasEnded)
        {
            Machine[] up =
                [.. cluster.Machines.Where(machine => machine.IsServing && (!RequiresLeader || machine.Member!.LeaderId != 0))];
            if (up.Length == 0)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(200), cluster.Clock);
                continue;
            }

            try
            {
                await WatchAsync(up[random.Next(up.Length)], TimeSpan.FromMilliseconds(random.Next(100, 5000)));
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.ServerStopped)
            {
                // The member has just stopped. Retry with another one.
                await Task.Delay(TimeSpan.FromMilliseconds(10), cluster.Clock);
            }
        }
    }

    /// <summary>Whether the client has received all events up to a revision.</summary>
    public bool HasSeen(long revision) => _next > revision;

    private async Task WatchAsync(Machine machine, TimeSpan time)
    {
        int incarnation = machine.Incarnation;
        TimeSpan end = cluster.Scheduler.Now + time;
        using WatchStream stream = machine.Member!.Watches.Open();
        stream.Create(new WatchCreateRequest
        {
            Key = ByteString.CopyFrom(0),
            RangeEnd = ByteString.CopyFrom(0),
            StartRevision = _next,
        });
        while (cluster.Scheduler.Now < end && machine.Incarnation == incarnation && machine.IsUp && !cluster.HasEnded)
        {
            if (random.Next(5) == 0)
            {
                // Request a progress notification while events may still be queued. It must not arrive before those events.
                stream.RequestProgress();
            }

            machine.Member!.Watches.Dispatch();
            while (stream.TryRead() is { } output)
            {
                if (output.Canceled)
                {
                    // The watch's next revision was compacted. Resume at the compaction revision, as a real client does.
                    Truth.Expect(output.CompactRevision > _next && output.CompactRevision <= cluster.Compacted,
                        $"machine {machine.Number} ended a watch at {_next}: {output}");
                    _next = output.CompactRevision;
                    await Task.Delay(TimeSpan.FromMilliseconds(1), cluster.Clock);
                    return;
                }

                Take(machine, output);
            }

            // Sometimes the client stops reading for so long that the queue of its stream fills up.
            await Task.Delay(TimeSpan.FromMilliseconds(random.Next(40) == 0 ? random.Next(3000, 10_000) : random.Next(5, 100)),
                cluster.Clock);
        }
    }

    private void Take(Machine machine, WatchOutput output)
    {
        if (output.Created)
        {
            return;
        }

        if (output.Events.Count == 0)
        {
            Truth.Expect(output.Revision < _next || cluster.IsCompacted(_next),
                $"machine {machine.Number} told progress {output.Revision} where {_next} was not told");
            return;
        }

        foreach (IGrouping<long, WatchEvent> revision in output.Events.GroupBy(each => each.Revision))
        {
            Truth.Expect(revision.Key == _next,
                $"machine {machine.Number} told revision {revision.Key} where {_next} was to come");
            (string, string?)[] told = [.. revision.Select(each => (
                ByteString.CopyFrom(each.Change.Key).ToStringUtf8(),
                each.Change.Row is null ? null : Protocol.KeyValues.KeyValue.Parser.ParseFrom(
                    each.Change.Row).Value.ToStringUtf8()))];
            Truth.Expect(told.SequenceEqual(cluster.Truth.EventsOf(revision.Key)),
                $"machine {machine.Number} told revision {revision.Key} wrongly");
            Events += told.Length;
            _next++;
        }
    }
}
