using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;

namespace Quorate.Simulation.Runs;

/// <summary>
/// Makes the disk, the process or the network of one member hang without an error, for longer than any timeout of the server. The
/// other members must keep accepting writes, and their memory use must stay bounded.
/// </summary>
internal sealed partial class SimulatedRun
{
    private const int Writers = 8;
    private const int QuickRounds = 60;

    private void HangForLong(Machine[] members, Machine leader)
    {
        Machine hung = _random.Next(3) == 0 ? leader : members.First(machine => machine != leader && !machine.Member!.IsLearner);
        string what = hung.Hang(_random);
        _cluster.Trace.Mark(hung.Number, $"its {what} hangs for minutes", "!");
        Machine[] others = [.. members.Where(machine => machine != hung)];
        KeyClient[] clients =
            [.. Enumerable.Range(0, Writers).Select(number =>
            new KeyClient(_cluster, 3000 + number, new Random(_random.Next())))];
        TimeSpan bound = (12 * _cluster.Settings.ElectionTimeout) + TimeSpan.FromSeconds(2),
            end = _cluster.Scheduler.Now + TimeSpan.FromMinutes(3);
        var caller = new Caller(_cluster, _random);
        var ballast = new DeleteRangeRequest { Key = ByteString.CopyFrom(new byte[Settings.EntryBytes / 12]) };
        for (int round = 0; _cluster.Scheduler.Now < end; round++)
        {
            _ = caller.Propose<DeleteRangeResponse>(others[0].Member!, new InternalRaftRequest { DeleteRange = ballast });
            long before = _cluster.Answered;
            TimeSpan start = _cluster.Scheduler.Now;
            while (_cluster.Answered == before && _cluster.Scheduler.Now < start + bound)
            {
                foreach (KeyClient client in clients)
                {
                    _ = client.WriteAsync(others[_random.Next(others.Length)].Member!);
                }

                _cluster.RunUntil(() => _cluster.Answered >= before + Writers, TimeSpan.FromMilliseconds(250));
            }

            Truth.Expect(_cluster.Answered > before,
                $"nothing can be written for {bound.TotalSeconds:f1} s while the {what} of {hung.Number} hangs");
            foreach (Machine machine in others)
            {
                long bytes = machine.Core!.LogEntries.Bytes;
                Truth.Expect(bytes <= 2 * Settings.EntryBytes,
                    $"machine {machine.Number} holds {bytes} bytes of its log while the {what} of {hung.Number} hangs");
            }

            // Write at full speed at first: with the ballast, that is five times the log that may be in memory. Then
            // write slowly until all of the server's timeouts have passed.
            _cluster.Run(round < QuickRounds ? TimeSpan.Zero : TimeSpan.FromSeconds(4));
        }

        EndFaults();
        CheckConvergence();
    }
}
