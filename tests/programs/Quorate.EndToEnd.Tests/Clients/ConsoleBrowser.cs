using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Drives the web console in Chromium.</summary>
internal static class ConsoleBrowser
{
    /// <summary>Runs the given scenarios of console.mjs in order. The test's output gets the time of each.</summary>
    public static async Task RunAsync(string clientUrl, string[] scenarios)
    {
        string script = Path.Combine(AppContext.BaseDirectory, "Clients", "console.mjs");
        Command command = await Command.RunAsync("node",
            [script, clientUrl, Programs.Etcd, Programs.Etcdctl, Programs.Etcdutl, .. scenarios], seconds: 600);
        Assert.True(command.ExitCode == 0, command.Output + command.Error);
        TestContext.Current.TestOutputHelper?.WriteLine(command.Output);
    }

    public static async Task RequireAsync()
    {
        try
        {
            Command found = await Command.RunAsync("node", ["-e", "require('playwright-core')"]);
            Needs.Require(found.ExitCode == 0 && Directory.EnumerateFiles("/usr/bin", "chromium*").Any(),
                "playwright-core of npm or Chromium is not installed");
        }
        catch (System.ComponentModel.Win32Exception)
        {
            Needs.Require(false, "node is not installed");
        }
    }
}
