using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Compares what the probes and "etcdctl member status" say with what the cluster does.</summary>
internal sealed class Verdicts(Deployment deployment)
{
    private const string Tolerant = "can lose 1 more member";

    private static readonly string[] s_probes = ["/health", "/readyz"];

    /// <summary>The exit code of the status does not count here, because it rightly reports a busy machine's slow disk.</summary>
    public Task RequireHealthyAsync() => BrokenJobException.WhenAll(
    [
        .. deployment.Members.Select(member => deployment.RequireAsync("probes", member.Name,
            _ => Task.WhenAll(s_probes.Append("/livez").Select(member.PageAsync)))),
        RequireToleranceAsync(isTolerant: true),
    ]);

    public Task RequireToleranceAsync(bool isTolerant) => deployment.RequireAsync("verdict", "the cluster", async _ =>
    {
        Command status = await deployment.EtcdctlAsync("member", "status");
        Assert.True(status.Output.Contains(Tolerant, StringComparison.Ordinal) == isTolerant, $"the status is wrong: {status}");
    });

    /// <summary>During a fault, waits until each member and the cluster either take writes or admit that they do not.</summary>
    public Task RequireHonestAsync() => BrokenJobException.WhenAll(
    [
        .. deployment.Members.Select(member => deployment.RequireAsync("verdict", member.Name, async _ =>
        {
            Task<bool[]> probes = Task.WhenAll(s_probes.Select(path => SucceedsAsync(member.PageAsync(path))));
            Assert.True(await WritesAsync(member) || !(await probes).Contains(true),
                "writes fail, but /health or /readyz passes");
        })),
        deployment.RequireAsync("verdict", "the cluster", async _ =>
        {
            if (!(await Task.WhenAll(deployment.Members.Select(WritesAsync))).Contains(true))
            {
                Command status = await deployment.EtcdctlAsync("member", "status");
                Assert.True(status.ExitCode != 0 && !status.Output.Contains(Tolerant, StringComparison.Ordinal),
                    $"writes fail, but the status is {status}");
            }
        }),
    ]);

    private static Task<bool> WritesAsync(Endpoint member) => SucceedsAsync(member.PutAsync("probe", Connection.Within(2)));

    private static async Task<bool> SucceedsAsync(Task call)
    {
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return call.IsCompletedSuccessfully;
    }
}
