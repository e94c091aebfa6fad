using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>Traefik, CoreDNS or Vault on one route, run by real_program.py of Quorate.Workload.</summary>
internal sealed class RealProgram(Site site, string kind, string name, RunningProgram program) : ClusterUser(program)
{
    public static readonly string[] Names = ["traefik", "coredns", "vault"];

    /// <summary>The first start of several large executables at once is slow.</summary>
    private const int StartSeconds = 300;

    private static int s_started;

    private int _number;

    public override long Watched => long.MaxValue;

    public static ClusterUser Start(Site site, string kind, string route)
    {
        string name = $"{route}-{Guid.NewGuid():N}", path = $"{Programs.Root}/artifacts/{kind}/bin/{kind}";
        Needs.Require(File.Exists(path), $"`.ci/tools {kind}` has not been run");
        int number = Interlocked.Increment(ref s_started);

        // The proxy presents a certificate of its own to the members, so its clients need a password.
        return new RealProgram(site, kind, name, site.ApplicationHost.Start("/usr/bin/python3",
            $"{Programs.Root}/tests/programs/Quorate.Workload/real_program.py", path, name, site.UrlsOf(route, isOneName: false),
            $"127.1.{number / 256}.{number % 256}", route == "proxy" ? "password" : "certificate"));
    }

    public override async Task<bool> TryPrepareAsync()
    {
        await ServeNextNumberAsync(StartSeconds);
        return !Read(history => history.TakeHarm()).BreaksApplication;
    }

    public override Task CatchUpAsync() => ServeNextNumberAsync(seconds: 60);

    public override async Task<Harm> JudgeAsync()
    {
        await CatchUpAsync();
        if (kind == "vault" && Read(history => history.Count("ended") == 0))
        {
            // The standby has waited for the lock throughout the event, and must still be able to take over.
            int before = Read(history => history.Acquisitions);
            await File.WriteAllTextAsync(PathOf("step-down"), "");
            await ExpectAsync("wait stopped in silence", history => history.Acquisitions > before);
        }

        return Read(history => history.TakeHarm());
    }

    private async Task ServeNextNumberAsync(int seconds)
    {
        int number = ++_number;
        await PublishAsync(number);
        await ExpectAsync("ended in silence", history => history.Served == number || history.Count("ended in") > 0, seconds);
    }

    private async Task PublishAsync(int number)
    {
        switch (kind)
        {
            case "traefik":
                string root = $"traefik-{name}/http";
                await site.Store.PutAsync($"{root}/middlewares/number/headers/customResponseHeaders/Number", $"{number}");
                if (number == 1)
                {
                    await site.Store.PutAsync($"{root}/routers/all/middlewares/0", "number");
                    await site.Store.PutAsync($"{root}/routers/all/service", "ping@internal");
                    await site.Store.PutAsync($"{root}/routers/all/rule", "PathPrefix(`/`)");
                }

                break;
            case "coredns":
                await site.Store.PutAsync($"/dns-{name}/test/number", $$"""{"text":"number={{number}}"}""");
                break;
            default:
                await File.WriteAllTextAsync(PathOf("new"), $"{number}");
                File.Move(PathOf("new"), PathOf("number"), overwrite: true);
                break;
        }
    }

    private string PathOf(string extension) => $"{site.ApplicationHost.Folder}/{name}.{extension}";
}
