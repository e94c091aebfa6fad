using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Kills, pauses and maintenance.</summary>
internal static class ProcessFaults
{
    private const int Stop = 19;
    private const int Continue = 18;

    public static Task KillAsync(Trial trial) => trial.Victim.RestartAsync();

    public static async Task KillLeaderAsync(Trial trial)
    {
        Service[] killed = trial.Choose("with the followers", true, false) ? [trial.Victim, .. trial.Followers] : [trial.Victim];
        await Task.WhenAll(killed.Select(member => member.KillAsync()));
        Array.ForEach(killed, member => member.Start());
    }

    public static async Task RestartUnderWaitersAsync(Trial trial)
    {
        LockLoad locks = trial.Load.Locks;
        QueuedCalls calls = await QueuedCalls.HoldAsync(locks, locks.RoutesTo(trial.Bystander.Name)[0]);
        await calls.QueueAsync(locks.RoutesTo(trial.Victim.Name));
        await calls.AbandonAsync(trial.Victim.StopAsync);
        trial.Victim.Start();
    }

    public static async Task FallBehindAsync(Trial trial)
    {
        await MissWritesAsync(trial, trial.Choose("megabytes", 1, 3, 10, 30));

        // A leader keeps its log for 30 s after it has sent a snapshot, perhaps during the previous fault. Until then, the victim
        // catches up from the log.
        for (int round = 0; !trial.Victim.Program.Output.Contains("\"applied snapshot\"", StringComparison.Ordinal); round++)
        {
            Assert.True(round < 100, $"{trial.Victim.Name} never needed a snapshot");
            await MissWritesAsync(trial, megabytes: 0);
        }
    }

    private static async Task MissWritesAsync(Trial trial, int megabytes)
    {
        Deployment deployment = trial.Deployment;
        await trial.Victim.KillAsync();
        await Ballast.WriteAsync(deployment.Cluster.Members.First(member => member.Name != trial.Victim.Name), megabytes);
        trial.Victim.Start();
        await deployment.RequireAsync("equal hashes", trial.Victim.Name, async deadline =>
        {
            var request = new HashKVRequest { Revision = await trial.Member.PutAsync("mark", deadline) };
            Assert.Equal((await trial.Member.Calls.Maintenance.HashKVAsync(request, deadline: deadline)).Hash,
                (await trial.Bystander.Calls.Maintenance.HashKVAsync(request, deadline: deadline)).Hash);
        });
        await deployment.DeleteAsync(trial.Bystander, "ballast/");
    }

    public static async Task PauseAsync(Trial trial)
    {
        int milliseconds = trial.Choose("milliseconds", 200, 1500, 4000);
        trial.Victim.Program.Signal(Stop);
        await Task.Delay(milliseconds);
        await trial.Deployment.RequireAsync("calls", "the other members", _ => trial.Load.Clients.MoreAsync(10));
        trial.Victim.Program.Signal(Continue);
    }

    public static Task CompactAndDefragmentAsync(Trial trial) =>
        trial.Deployment.RequireAsync("defragmentation", trial.Victim.Name, async deadline =>
        {
            try
            {
                await trial.Member.Calls.Kv.CompactAsync(new CompactionRequest { Revision = trial.Load.First },
                    deadline: deadline);
            }
            catch (RpcException error) when (error.StatusCode == StatusCode.OutOfRange)
            {
                // An earlier attempt has compacted.
            }

            await trial.Member.Calls.Maintenance.DefragmentAsync(new DefragmentRequest(), deadline: Connection.Within(50));
        });
}
