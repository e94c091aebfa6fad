using System.Net;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Runs "changes", "undo", "export" and "import" against Quorate and Go etcd.</summary>
public sealed class UndoTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("", "the members have no revision timestamps before")]
    [GoReleases("no member reports revision timestamps")]
    public async Task A_user_with_access_to_only_one_key_prefix_can_revert_a_deletion_there_with_undo_or_import(
        string release, string aboutTimes)
    {
        using var authority = new TestAuthority(_folder);
        await using var cluster = new TestCluster();
        var member = new ClusterMember("m1", Host.Loopback() with { Scheme = "https" },
            release.Length == 0 ? Programs.Etcd : GoEtcd.Of(release).Etcd);
        authority.Sign("m1", IPAddress.Parse(member.Host.Address)).Dispose();
        authority.Sign("ann").Dispose();
        string own = Path.Combine(_folder, "m1"), ann = Path.Combine(_folder, "ann");
        member.ExtraArguments.AddRange(
        [
            $"--cert-file={own}.crt", $"--key-file={own}.key", $"--peer-cert-file={own}.crt", $"--peer-key-file={own}.key",
            $"--trusted-ca-file={authority.CaFile}", "--client-cert-auth", "--max-txn-ops=2", "--bcrypt-cost=4",
        ]);
        cluster.Members.Add(member);
        member.Start(cluster.InitialCluster);
        string[] tls = [$"--cacert={authority.CaFile}", $"--cert={ann}.crt", $"--key={ann}.key"];
        Ctl ctl = Ctl.To(member) with { Options = [.. tls, "--command-timeout=60s"] };
        await ctl.UntilAsync(output => output.Contains("Count", StringComparison.Ordinal), "get", "/p/", "-w", "fields");
        foreach (string command in (string[])
        [
            "put /p/a 1", "put /p/b 2", "put /p/c 3", "del /p/ --prefix", "put /other 4", "user add root:secret",
            "user grant-role root root", "user add ann:secret", "role add p", "role grant-permission p readwrite /p/ --prefix",
            "user grant-role ann p", "auth enable",
        ])
        {
            await ctl.RunAsync(command.Split(' '));
        }

        string[] place = ["/p/", $"--endpoints={member.Host.ClientUrl}", "--dial-timeout=30s", .. tls];
        Assert.Matches("\n5 .* delete  \"/p/c\"\n$", await Command.OutputAsync(Programs.Etcdutl, ["changes", .. place]));
        Command byTime = await Command.RunAsync(Programs.Etcdutl, ["undo", "--time=-1d", .. place]);
        Assert.Contains(aboutTimes, byTime.Error, StringComparison.Ordinal);

        // A "yes" from a pipe instead of a terminal does not count as confirmation.
        Command piped = await Command.RunAsync(Programs.Etcdutl, ["undo", "--revision=4", .. place], input: "yes\n");
        Assert.Equal((1, ""), (piped.ExitCode, await ctl.RunAsync("get", "/p/", "--prefix")));
        await Command.OutputAsync(Programs.Etcdutl, ["undo", "--revision=4", "--yes", .. place]);
        Assert.Equal("/p/a\n1\n/p/b\n2\n/p/c\n3\n", await ctl.RunAsync("get", "/p/", "--prefix"));

        string file = Path.Combine(_folder, "p.json");
        await ctl.RunAsync("export", "/p/", $"--out={file}");
        await ctl.RunAsync("undo", "/p/", "--revision=5", "--yes");
        Assert.Contains("Wrote 3 of 3 keys", await ctl.RunAsync("import", file, "--yes"), StringComparison.Ordinal);
        Assert.Equal("/p/a\n1\n/p/b\n2\n/p/c\n3\n", await ctl.RunAsync("get", "/p/", "--prefix"));
    }
}
