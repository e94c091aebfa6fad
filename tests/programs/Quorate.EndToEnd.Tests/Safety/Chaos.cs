using System.Diagnostics;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>Injects random faults into the members of a cluster, one at a time, and undoes each fault afterwards.</summary>
internal sealed class Chaos(TestCluster cluster, Random random) : IAsyncDisposable
{
    private const int Stop = 19;
    private const int Continue = 18;
    private const long Megabyte = 1024 * 1024;

    private readonly SortedDictionary<string, int> _done = [];

    /// <summary>Starts the members, each on its own small tmpfs.</summary>
    public async Task StartAsync(int diskMegabytes)
    {
        foreach (ClusterMember member in cluster.Members)
        {
            Directory.CreateDirectory(member.DataDirectory);
            await Command.OutputAsync("mount", ["-t", "tmpfs", "-o", $"size={diskMegabytes}m,mode=0700", "quorate-chaos",
                member.DataDirectory]);
            await NftAsync(member, "add table inet chaos");
            await NftAsync(member, "add chain inet chaos in { type filter hook input priority 0; }");
            await NftAsync(member, "add chain inet chaos out { type filter hook output priority 0; }");
            member.Start(cluster.InitialCluster);
        }

        await cluster.HealthyAsync();
    }

    public async Task RunAsync(TimeSpan time)
    {
        long start = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(start) < time)
        {
            await DoAsync(cluster.Members[random.Next(cluster.Members.Count)]);
            await Task.Delay(random.Next(200, 2000));
        }
    }

    public override string ToString() => string.Join(", ", _done.Select(pair => $"{pair.Key} {pair.Value}"));

    public async ValueTask DisposeAsync()
    {
        foreach (ClusterMember member in cluster.Members)
        {
            await member.KillAsync();
            await Command.RunAsync("umount", ["--lazy", member.DataDirectory]);
        }
    }

    private async Task DoAsync(ClusterMember member)
    {
        TimeSpan time = TimeSpan.FromMilliseconds(random.Next(300, 4000));
        switch (random.Next(9))
        {
            case 0:
                Count("killed");
                await member.KillAsync();
                await Task.Delay(time);
                member.Restart();
                break;
            case 1:
                Count("leader killed");
                ClusterMember leader = await cluster.LeaderAsync();
                await leader.KillAsync();
                await Task.Delay(time);
                leader.Restart();
                break;
            case 2:
                Count("all killed");
                await Task.WhenAll(cluster.Members.Select(each => each.KillAsync()));
                cluster.Members.ForEach(each => each.Restart());
                break;
            case 3:
                Count("stopped");
                member.Program!.Signal(Stop);
                await Task.Delay(time);
                member.Program.Signal(Continue);
                break;
            case 4:
                Count("link down");
                await LinkAsync(member, "down");
                await Task.Delay(time);
                await LinkAsync(member, "up");
                break;
            case 5:
                Count("deaf");
                await FilterAsync(member, "in iifname eth0 drop", time);
                break;
            case 6:
                Count("mute");
                await FilterAsync(member, "out oifname eth0 drop", time);
                break;
            case 7:
                Count("half of the packets lost");
                await FilterAsync(member, "in iifname eth0 numgen random mod 100 < 50 drop", time);
                break;
            default:
                Count("disk full");
                await FillDiskAsync(member, time);
                break;
        }
    }

    /// <summary>Fills the member's disk for a while. If the member exits as a result, restarts it once there is space.</summary>
    private static async Task FillDiskAsync(ClusterMember member, TimeSpan time)
    {
        string filler = Path.Combine(member.DataDirectory, "filler");
        await using (FileStream file = File.Create(filler))
        {
            try
            {
                for (var block = new byte[Megabyte]; ;)
                {
                    await file.WriteAsync(block);
                    await file.FlushAsync();
                }
            }
            catch (IOException)
            {
                // The disk is full.
            }
        }

        await Task.Delay(time);
        File.Delete(filler);
        if (member.Program!.HasExited)
        {
            member.Restart();
        }
    }

    private static async Task FilterAsync(ClusterMember member, string rule, TimeSpan time)
    {
        await NftAsync(member, $"add rule inet chaos {rule}");
        await Task.Delay(time);
        await NftAsync(member, "flush table inet chaos");
    }

    private static Task LinkAsync(ClusterMember member, string state) =>
        Command.OutputAsync("ip", ["-n", member.Host.NetworkNamespace!, "link", "set", "eth0", state]);

    private static Task NftAsync(ClusterMember member, string command) =>
        Command.OutputAsync("ip", ["netns", "exec", member.Host.NetworkNamespace!, "nft", command]);

    private void Count(string what) => _done[what] = _done.GetValueOrDefault(what) + 1;
}
