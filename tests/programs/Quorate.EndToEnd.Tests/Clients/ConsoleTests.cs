using System.Net;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Tests the web console against real clusters. <c>console.mjs</c> drives it in Chromium.</summary>
public sealed class ConsoleTests
{
    [Fact]
    [Interop]
    public async Task The_web_console_can_add_promote_remove_and_replace_members_and_run_maintenance()
    {
        await ConsoleBrowser.RequireAsync();
        const string NoOtherSite = "--cors=http://console.example:80";
        string[] programs = [Programs.Etcd, Programs.Etcd, Programs.Etcd];
        await using TestCluster cluster =
            await TestCluster.StartAsync(programs, NoOtherSite, "--warning-unary-request-duration=1us");

        // The scenario "add m-voter" starts a member on port 2381 of the first member's IP address. The port is free, because no
        // other test uses that address.
        await RunAsync(cluster, "otherSite", "joinLine",
            $"add m-voter http://{cluster.Members[0].Host.Address}:2381 voter {NoOtherSite}", "remove m-voter",
            $"add m-learner {Host.Loopback().PeerUrl} learner --quota-backend-bytes=104857600", "promote m-learner",
            "lowestQuota m-learner", "remove m-learner",
            "columns", "stuckMove", "fullDatabase", $"killed {cluster.Members[2].Program!.Id}", "slowCalls m3",
            $"replace m3 m3 {Host.Loopback().PeerUrl} down {NoOtherSite}",
            $"replace m2 m4 {Host.Loopback().PeerUrl} up {NoOtherSite}");
    }

    /// <summary>Covers keys, watches, leases and server load, and checks that stored data is never rendered as HTML.</summary>
    [Fact]
    [Interop]
    public async Task The_main_views_of_the_web_console_work_in_a_browser()
    {
        await ConsoleBrowser.RequireAsync();
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--max-request-bytes=12000000");
        await RunAsync(cluster, "quietLog", "edit", "history", "values", "text", "deletion", "links", "keyboard",
            "oldRevision", "watch", "busyWatch", "troubledWatch", "recent", "leases", "limits", "sizes", "load", "commands",
            "widths", "themes", "delivery", "otherSite", "firstView",
            "undo", "refusedUndo", "afterCompaction", "slowTree", "phoneTree", "unknownAuthor", "foreignNames", "secondVoter");
    }

    [Fact]
    [Interop]
    public Task Daily_work_on_keys_leases_and_users_succeeds_in_the_console_of_a_member() => WorkAsync(Programs.Etcd, "member",
        leftToOther: ["search", "moveFolder", "moveLargeFolder", "importFile", "revokeLease", "accounts", "readOnlyWork"],
        "askedLogin", "searchAtRateLimit", "moveAtRateLimit");

    [Fact]
    [Interop]
    public Task Daily_work_on_keys_leases_and_users_succeeds_with_Go_etcd() => WorkAsync(GoEtcd.Newest.Etcd, "etcdctl",
        leftToOther: ["previews", "largeValues", "brokenJson", "newBinaryKey", "moveKey", "timeToLive", "ownAccess",
            "doubleClick", "resentDeletion", "leftUndo", "goBack", "noRoomToMove etcdctl"]);

    [Fact]
    [Interop]
    public async Task Every_page_shows_each_failed_request_and_outlasts_its_token()
    {
        await ConsoleBrowser.RequireAsync();
        await using TestCluster cluster =
            await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4", "--quota-backend-bytes=40000000");
        await RunAsync(cluster, "enableAuthentication member", "everyFailure", "differences", "quotaShare");
    }

    [Fact]
    [Interop]
    public async Task The_web_console_is_subject_to_the_permissions_of_the_logged_in_user()
    {
        await ConsoleBrowser.RequireAsync();
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4", "--snapshot-count=1",
            "--snapshot-catchup-entries=1", "--cors=*");
        using (var connection = new Connection(cluster.Members[0]))
        {
            await PutAsync(connection, "/app/mine", "1"u8.ToArray());
            await PutAsync(connection, "/other", "2"u8.ToArray());
        }

        var ctl = Ctl.To(cluster.Members[0]);
        foreach (string command in (string[])
            ["user add root:secret", "user add ann:secret", "role add app",
                "role grant-permission app readwrite /app/ --prefix=true", "role grant-permission app read /log",
                "user grant-role ann app", "auth enable"])
        {
            await ctl.RunAsync(command.Split(' '));
        }

        using (var anonymous = new HttpClient())
        using (HttpResponseMessage refusal = await anonymous.GetAsync($"{cluster.Members[0].Host.ClientUrl}/quorate/load"))
        {
            Assert.Equal(HttpStatusCode.Unauthorized, refusal.StatusCode);
        }

        await RunAsync(cluster, "quietLog secret", "login ann secret", "refusedWrite ann secret", "token ann secret",
            "ordinaryUser ann secret", "culprit ann secret", "permissions secret", "snapshot secret", "staticPages secret",
            $"joinAndOutage secret {Host.Loopback().Address}");
    }

    [Fact]
    [Interop]
    public async Task The_web_console_loads_a_long_list_of_keys_incrementally()
    {
        const int InTransaction = 100, AtOnce = 16;
        int count = TestSize.Of(usual: 100_000, full: 1_000_000);
        await ConsoleBrowser.RequireAsync();
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--unsafe-no-fsync", "--cors=*");
        using (var connection = new Connection(cluster.Members[0]))
        {
            await Parallel.ForAsync(0, count / InTransaction, new ParallelOptions { MaxDegreeOfParallelism = AtOnce },
                async (part, stop) =>
            {
                var puts = new TxnRequest();
                puts.Success.AddRange(Enumerable.Range(part * InTransaction, InTransaction).Select(number => new RequestOp
                {
                    RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8($"/many/{number:D7}") },
                }));
                await connection.Kv.TxnAsync(puts, cancellationToken: stop);
            });
        }

        await RunAsync(cluster, $"many {count}", "searchMany 10000", $"planForMany {count}", "whichCluster", "exported",
            "manyLeases", "openToAll");
    }

    [Fact]
    [Interop]
    public async Task The_web_console_works_in_both_modes_for_a_browser_with_a_client_certificate()
    {
        await ConsoleBrowser.RequireAsync();
        string directory = Directory.CreateTempSubdirectory("quorate-console-").FullName;
        using var authority = new TestAuthority(directory);
        await using var cluster = new TestCluster();
        authority.Sign("client").Dispose();
        string client = Path.Combine(directory, "client");
        foreach (string name in (string[])["m1", "m2"])
        {
            var added = new ClusterMember(name, Host.Loopback() with { Scheme = "https" }, Programs.Etcd);
            authority.Sign(name, IPAddress.Parse(added.Host.Address)).Dispose();
            string own = Path.Combine(directory, name);
            added.ExtraArguments.AddRange(
            [
                $"--cert-file={own}.crt", $"--key-file={own}.key", "--peer-auto-tls",
                $"--trusted-ca-file={authority.CaFile}", "--client-cert-auth",
            ]);
            cluster.Members.Add(added);
        }

        ClusterMember member = cluster.Members[0];
        member.ExtraArguments.Add("--console=read-only");
        cluster.Members.ForEach(each => each.Start(cluster.InitialCluster));
        string[] options = [$"--cacert={authority.CaFile}", $"--cert={client}.crt", $"--key={client}.key"];
        Ctl ctl = Ctl.To(member) with { Options = options };
        await ctl.UntilAsync(output => output.Contains("OK", StringComparison.Ordinal), "put", "seen", "1");
        foreach (string command in (string[])
            ["user add root:secret", "user add client --no-password", "user grant-role client root", "auth enable"])
        {
            await ctl.RunAsync(command.Split(' '));
        }

        await RunAsync(cluster, $"readOnly {client} secret", $"certificateUser {string.Join(' ', options)}",
            $"ownCertificate {string.Join(' ', options)}", $"pastTheHost {client} secret {cluster.Members[1].Host.ClientUrl}",
            $"certificateRights {string.Join(' ', options)}");
        Directory.Delete(directory, recursive: true);
    }

    [Fact]
    [Interop]
    public async Task The_web_console_works_against_Go_etcd_through_etcdctl_and_as_static_pages()
    {
        await ConsoleBrowser.RequireAsync();
        string program = GoEtcd.Newest.Etcd;
        await using TestCluster cluster = await TestCluster.StartAsync([program], "--strict-reconfig-check=false");
        await RunAsync(cluster, "goEtcd", $"staticGateway {Host.Loopback().Address} {program}");
    }

    /// <summary>The members advertise one URL, at which the scenarios first have nothing and then a load balancer.</summary>
    [Fact]
    [Interop]
    public async Task The_web_console_works_through_a_tunnel_and_behind_a_load_balancer()
    {
        await ConsoleBrowser.RequireAsync();
        string shared = Host.Loopback().ClientUrl;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd],
            $"--advertise-client-urls={shared}", "--cors=http://listed.test:80");
        string directory = Directory.CreateTempSubdirectory("quorate-console-").FullName;
        using var authority = new TestAuthority(directory);
        authority.Sign("balancer", host: "unlisted.test").Dispose();
        await RunAsync(cluster, "tunnel", $"hostNames {Path.Combine(directory, "balancer")}",
            $"sharedUrl {shared} {cluster.Members[1].Host.ClientUrl}");
        Directory.Delete(directory, recursive: true);
    }

    /// <param name="leftToOther">Scenarios that run only on the other kind of server, except at full size.</param>
    private static async Task WorkAsync(string program, string host, string[] leftToOther, params string[] further)
    {
        await ConsoleBrowser.RequireAsync();
        await using TestCluster cluster = await TestCluster.StartAsync([program], "--bcrypt-cost=4", "--max-txn-ops=40",
            "--quota-backend-bytes=40000000");
        string[] scenarios =
        [
            $"enableAuthentication {host}", "previews", "largeValues", "search", "brokenJson", "newBinaryKey", "moveKey",
            "moveFolder", "moveLargeFolder", "importFile", "timeToLive", "revokeLease", "accounts", "ownAccess", "doubleClick",
            "resentDeletion", "readOnlyWork", "endedLogin", "truthfulPages", "leftUndo", "goBack", $"noRoomToMove {host}",
            .. further,
        ];
        await RunAsync(cluster, [.. scenarios.Except(TestSize.IsFull ? [] : leftToOther)]);
    }

    private static async Task PutAsync(Connection connection, string key, byte[] value) => await connection.Kv.PutAsync(
        new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(value) });

    private static Task RunAsync(TestCluster cluster, params string[] scenarios) =>
        ConsoleBrowser.RunAsync(cluster.Members[0].Host.ClientUrl, scenarios);
}
