using System.Globalization;
using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Pressure;

/// <summary>The memory budget is a quarter of the member's memory.</summary>
[Interop]
public sealed class MemorySizeTests
{
    [Fact]
    public async Task The_budget_follows_a_resized_container_up_to_the_flag()
    {
        await using var member = new ClusterMember("m1", Host.Loopback(), Programs.Etcd);
        var container = new MemoryLimit(member.Host.Address);
        string url = member.Host.ClientUrl;
        try
        {
            await using var server = RunningProgram.Start("sh",
            [
                "-c", $"{container.EnterCommand}; exec \"$@\"", "sh", Programs.Etcd, "--memory-bytes=800MiB",
                $"--data-dir={member.DataDirectory}", $"--listen-client-urls={url}", $"--advertise-client-urls={url}",
                $"--listen-peer-urls={member.Host.PeerUrl}",
            ]);
            await Ctl.To(member).UntilAsync(_ => true, "get", "ready");
            await BudgetIsAsync(url, 128);
            foreach ((long memory, long budget) in container.IsResizable ? ((long, long)[])[(2048, 200), (256, 64)] : [])
            {
                container.Resize(memory << 20);
                await BudgetIsAsync(url, budget);
            }
        }
        finally
        {
            await Eventually.HoldsAsync(container.TryDelete);
        }
    }

    private static async Task BudgetIsAsync(string url, long mebibytes)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        double found = 0;
        await Eventually.HoldsAsync(async () =>
        {
            string line = (await http.GetStringAsync($"{url}/metrics")).Split('\n')
                .Single(each => each.StartsWith("quorate_memory_budget_limit_bytes ", StringComparison.Ordinal));
            found = double.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture);
            return found == mebibytes << 20;
        }, () => $"the budget is {found} bytes, not {mebibytes} MiB");
    }
}
