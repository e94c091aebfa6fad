using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Runs a script for each third-party client library. Each script must print the same output against Quorate as against Go etcd.
/// </summary>
[Interop]
public sealed class ClientProgramTests
{
    private const string Python = "/usr/bin/python3";

    [Fact]
    public async Task The_Python_etcd3_client_gets_the_same_results_as_from_Go_etcd()
    {
        await NeedAsync(Python, ["-c", "import etcd3"], "Debian's python3-etcd3");
        await CompareAsync(Python, "python3_etcd3.py");
    }

    [Fact]
    public async Task The_Python_etcd3gw_client_gets_the_same_results_as_from_Go_etcd()
    {
        await NeedAsync(Python, ["-c", "import etcd3gw"], "Debian's python3-etcd3gw");
        await CompareAsync(Python, "python3_etcd3gw.py");
    }

    /// <summary>NODE_PATH must point to the modules that npm installed.</summary>
    [Fact]
    public async Task The_npm_etcd3_client_gets_the_same_results_as_from_Go_etcd()
    {
        await NeedAsync("node", ["-e", "require('etcd3')"], "Node.js with etcd3 of npm");
        await CompareAsync("node", "npm_etcd3.js");
    }

    private static async Task NeedAsync(string program, string[] check, string what)
    {
        try
        {
            Command found = await Command.RunAsync(program, check);
            Needs.Require(found.ExitCode == 0, $"{what} is not installed");
        }
        catch (System.ComponentModel.Win32Exception)
        {
            Needs.Require(false, $"{program} is not installed");
        }
    }

    private static async Task CompareAsync(string program, string script)
    {
        string theirs = await RunAsync(GoEtcd.Newest.Etcd, program, script);
        Assert.NotEqual("", theirs);
        Assert.Equal(theirs, await RunAsync(Programs.Etcd, program, script));
    }

    private static async Task<string> RunAsync(string server, string program, string script)
    {
        await using TestCluster cluster = await TestCluster.StartAsync([server], "--bcrypt-cost=4");
        return await Command.OutputAsync(program,
            [Path.Combine(AppContext.BaseDirectory, "Clients", script), cluster.Members[0].Host.Address, "2379"]);
    }
}
