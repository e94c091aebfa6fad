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

    /// <summary>The member sees plain files in place of its cgroup, so this works where none can be created.</summary>
    [Fact]
    public async Task The_budget_follows_the_limit_in_the_files_of_its_cgroup()
    {
        const string Imitate = """
            mount -t tmpfs none /sys/fs/cgroup; cd /sys/fs/cgroup; mkdir memory
            echo 536870912 > memory/memory.limit_in_bytes
            echo 1:memory:/ > cgroup
            echo 1 1 0:1 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory > mountinfo
            mount --bind cgroup /proc/$$/cgroup; mount --bind mountinfo /proc/$$/mountinfo
            exec "$@"
            """;
        Needs.Require(Environment.UserName == "root", "only root can make a mount namespace");
        await using var member = new ClusterMember("m1", Host.Loopback(), Programs.Etcd);
        string url = member.Host.ClientUrl;
        await using var server = RunningProgram.Start("unshare",
        [
            "--mount", "sh", "-ec", Imitate, "sh", Programs.Etcd, "--memory-bytes=800MiB", $"--data-dir={member.DataDirectory}",
            $"--listen-client-urls={url}", $"--advertise-client-urls={url}", $"--listen-peer-urls={member.Host.PeerUrl}",
        ]);
        await server.PrintedAsync("ready to serve");
        await Ctl.To(member).UntilAsync(_ => true, "get", "ready");
        await BudgetIsAsync(url, 128);
        string limit = $"/proc/{server.Id}/cwd/memory/memory.limit_in_bytes";
        foreach ((long memory, long budget) in ((long, long)[])[(2048, 200), (256, 64)])
        {
            await File.WriteAllTextAsync($"{limit}.new", $"{memory << 20}\n");
            File.Move($"{limit}.new", limit, overwrite: true);
            await BudgetIsAsync(url, budget);
        }

        // The collector's address space allows only four times the first heap.
        await File.WriteAllTextAsync($"{limit}.new", $"{3L << 30}\n");
        File.Move($"{limit}.new", limit, overwrite: true);
        await BudgetIsAsync(url, 4 * 384, "quorate_memory_heap_limit_bytes");
    }

    private static async Task BudgetIsAsync(string url, long mebibytes, string metric = "quorate_memory_budget_limit_bytes")
    {
        double found = 0;
        await Eventually.HoldsAsync(async () => (found = await Metric.ReadAsync(url, metric)) == mebibytes << 20,
            () => $"{metric} is {found} bytes, not {mebibytes} MiB");
    }
}
