using System.Text;
using Grpc.Core;
using Quorate.Etcdctl;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Tools.Tests;

/// <summary>
/// Tests "member status", the output of "member replace", and passing a member's name instead of its ID. In the fake cluster,
/// only the member m1 responds.
/// </summary>
[Collection("console")]
public sealed class MemberCommandTests : IAsyncLifetime
{
    private static readonly ResponseHeader s_header = new() { ClusterId = 7, MemberId = 0xa1 };

    private readonly List<Member> _members = [];
    private readonly StatusResponse _status = new() { Header = s_header, Leader = 0xa1, Version = "3.5.30", DbSize = 20_000 };
    private readonly ContactLists _contacts = new();
    private FakeServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await FakeServer.StartAsync(new Members(_members), new Statuses(_status), _contacts, new Logins());
        Add(0xa1, "m1");
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    /// <summary>An argument that is both the name of one member and the ID of another is treated as the ID.</summary>
    [Theory]
    [InlineData("member remove m1", "a1 removed")]
    [InlineData("member remove db1", "b2 removed")]
    [InlineData("member remove b2", "b2 removed")]
    [InlineData("member remove 77", "77 removed")]
    [InlineData("member update db1 --peer-urls=http://a:1", "b2 updated")]
    [InlineData("member promote twin", "e5 promoted")]
    [InlineData("move-leader db1", "from a1 to b2")]
    public async Task Etcdctl_accepts_a_member_name_in_place_of_a_member_ID(string line, string printed)
    {
        AddNamed();

        Assert.Contains(printed, (await RunAsync(line)).Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("http://0.0.0.0:2380", true)]
    [InlineData("http://localhost:2380", true)]
    [InlineData("http://b2:2380", false)]
    public async Task Adding_a_member_warns_of_a_peer_URL_that_other_hosts_cannot_use(string url, bool warns) =>
        Assert.Equal(warns, (await RunAsync($"member add m2 --peer-urls={url}")).Error.Contains($"reach member b2 at {url}."));

    [Theory]
    [InlineData("member remove twin")]
    [InlineData("member update twin --peer-urls=http://a:1")]
    [InlineData("member replace twin --wait=60s")]
    [InlineData("move-leader twin")]
    public async Task Etcdctl_rejects_an_ambiguous_member_name_with_an_error_that_lists_the_matching_member_IDs(string line)
    {
        AddNamed();

        Assert.Equal((128, "", "Error: 2 members are named twin, so give the ID of one: d4 at http://d4:2380, "
            + "e5 at http://e5:2380\n"), await RunAsync(line));
    }

    [Theory]
    [InlineData("member remove m9")]
    [InlineData("member update m9 --peer-urls=http://a:1")]
    [InlineData("member promote m9")]
    [InlineData("move-leader m9")]
    public async Task A_mistyped_name_gets_the_names_of_the_members(string line) =>
        Assert.Equal((128, "", "Error: no member has the name or ID m9; the members are m1\n"), await RunAsync(line));

    [Theory]
    [InlineData("simple", """
        The cluster cannot lose a member.

        NAME  ID  ROLE    STATE    LAST CONTACT  LAG  DB SIZE  VERSION  QUORATE
        m1    a1  leader  running  now           0    20 kB    3.5.30   -

        """)]
    [InlineData("json", """
        {"summary":"cannot lose a member","failureTolerance":0,"members":[{"ID":161,"name":"m1","role":"leader","state":"running","lastContactMs":0,"lag":0,"dbSize":20000,"version":"3.5.30"}],"concerns":[]}

        """)]
    [InlineData("fields", """
        "Summary" : "cannot lose a member"
        "FailureTolerance" : 0

        "ID" : 161
        "Name" : "m1"
        "Role" : "leader"
        "State" : "running"
        "LastContactMs" : 0
        "Lag" : 0
        "DBSize" : 20000
        "Version" : "3.5.30"

        """)]
    public async Task Member_status_exits_with_code_0_for_a_healthy_cluster(string format, string output) =>
        Assert.Equal((0, output, ""), await RunAsync($"member status -w {format}"));

    [Theory]
    [InlineData("1.2.0", "1a2b3c4d", "simple", "3.5.30   1.2.0+1a2b3c4d\n")]
    [InlineData("1.2.0", "", "simple", "3.5.30   1.2.0\n")]
    [InlineData("1.2.0", "1a2b3c4d", "json", "\"3.5.30\",\"quorateVersion\":\"1.2.0\",\"quorateCommit\":\"1a2b3c4d\"}")]
    [InlineData("1.2.0", "1a2b3c4d", "fields", "\"QuorateVersion\" : \"1.2.0\"\n\"QuorateCommit\" : \"1a2b3c4d\"\n")]
    public async Task Member_status_shows_the_build_of_Quorate(string version, string commit, string format, string shown)
    {
        _contacts.Response = new() { Header = s_header, QuorateVersion = version, QuorateCommit = commit };

        Assert.Contains(shown, (await RunAsync($"member status -w {format}")).Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(ConcernKind.LimitReached, 0)]
    [InlineData(ConcernKind.SlowDisk, 6)]
    public async Task Member_status_shows_a_reached_limit_but_only_other_concerns_change_its_code(ConcernKind other, int expected)
    {
        _contacts.Response = new()
        {
            Header = s_header,
            Findings =
            {
                new Concern(ConcernKind.LimitReached, 0, "A user waits").ToFinding(), new Concern(other, 0, "More").ToFinding(),
            },
        };

        (int code, string output, _) = await RunAsync("member status");

        Assert.Equal(expected, code);
        Assert.Contains("\n- A user waits.\n", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Defrag_refuses_a_host_as_its_argument() => Assert.Equal(
        (128, "", "Error: defrag takes no arguments; name the members in --endpoints\n"), await RunAsync("defrag m2:2379"));

    [Fact]
    public async Task Etcdctl_member_status_has_different_exit_codes_for_a_member_with_an_alarm_and_for_a_lost_quorum()
    {
        _status.Errors.Add("memberID:161 alarm:NOSPACE ");
        (int code, string output, _) = await RunAsync("member status -w table");
        Assert.Equal(7, code);
        Assert.Contains("If the alarm remains, disarm it: etcdctl alarm disarm\n", output, StringComparison.Ordinal);
        Assert.Matches(@"Kubernetes cannot compact.*: etcdctl compact \d+ --physical", output);

        AddNamed();
        _status.Leader = 0;
        (code, output, _) = await RunAsync("member status");
        Assert.Equal(8, code);
        Assert.Contains("The cluster has no quorum.\n- The cluster needs 3 of its 4 voters", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Member_status_has_advice_above_its_table_zones_as_a_column_and_spares_as_rows()
    {
        _contacts.Response = new() { Header = s_header, Zone = "a" };
        _contacts.Response.Spares.Add(new Spare { Name = "s1", Zone = "b", Obstacle = "it is small" });

        string output = (await RunAsync("member status")).Output;

        Assert.Matches(@"takes no seat: it is small\.\n\nNAME.* ZONE\nm1 .* a\ns1 +- +spare +unfit[ -]+b\n", output);
        Assert.EndsWith("\nSpares: s1 (b).\n", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("member status", @"z\u202e\u009b\n")]
    [InlineData("member status -w table", @"z\u202e\u009b\n")]
    [InlineData("member status -w json", "\"zone\":\"z\\u202e\\u009b\\n\"")]
    [InlineData("member status -w fields", @"m\u2067")]
    [InlineData("member list", @"started, m\u2067, ")]
    [InlineData("member list -w json", "\"name\":\"m\\u2067\"")]
    public async Task Invisible_characters_in_names_and_zones_are_escaped_in_each_format(string line, string shown)
    {
        _members[0].Name = "m\u2067";
        _contacts.Response = new() { Header = s_header, Zone = "z\u202e\u009b\n" };
        _contacts.Response.Spares.Add(new Spare { Name = "s\u202e", Zone = "\e[2J", Obstacle = "it is\rsmall" });

        string output = (await RunAsync(line)).Output;

        Assert.Contains(shown, output, StringComparison.Ordinal);
        Assert.DoesNotMatch("[^\n -~]", output);
    }

    [Theory]
    [InlineData("simple", "r1    b2  replica  connected")]
    [InlineData("json", "\"role\":\"learner\",\"isReplica\":true,")]
    [InlineData("fields", "\"Role\" : \"learner\"\n\"IsReplica\" : true\n")]
    public async Task Member_status_names_a_replica_and_keeps_its_role_for_programs(string format, string shown)
    {
        Add(0xb2, "r1").IsLearner = true;
        _contacts.Response = new() { Header = s_header };
        _contacts.Response.Contacts.Add(
            new Contact { MemberId = 0xb2, IsConnected = true, Report = new() { StaysLearner = true } });

        Assert.Contains(shown, (await RunAsync($"member status -w {format}")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Columns_stay_aligned_behind_an_escaped_name()
    {
        _members[0].Name = "m\u202e";

        Assert.Matches(@"\nNAME     ID .*\nm\\u202e  a1 ", (await RunAsync("member status")).Output);
    }

    [Fact]
    public async Task Member_status_exits_with_code_8_if_the_leader_commits_nothing()
    {
        _contacts.Response = new() { Header = s_header, IsCommitStalled = true };

        (int code, string output, _) = await RunAsync("member status");

        Assert.Equal(8, code);
        Assert.Contains("The cluster makes no progress.\n- There is a leader, but", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(7, true, "can lose 1 more member")]
    [InlineData(7, false, "cannot lose a member")]
    [InlineData(8, true, "cannot lose a member")]
    public async Task Member_status_uses_the_contacts_of_another_member_behind_a_load_balancer(int cluster, bool hasLeader,
        string verdict)
    {
        Add(0xb2, "m2");
        Add(0xc3, "m3");
        _contacts.Response = new() { Header = new() { ClusterId = (ulong)cluster, MemberId = 0xb2 }, KnowsLeader = hasLeader };
        _contacts.Response.Contacts.Add(new Contact { MemberId = 0xa1, IsConnected = hasLeader });
        _contacts.Response.Contacts.Add(new Contact { MemberId = 0xc3, IsConnected = true });

        Assert.Contains(verdict, (await RunAsync("member status")).Output, StringComparison.Ordinal);
    }

    /// <summary>The new member never starts in this test, so "member replace" times out with exit code 5.</summary>
    [Theory]
    [InlineData(1, "", "")]
    [InlineData(3, " --max-learners 3", "\nETCD_MAX_LEARNERS=\"3\"")]
    public async Task Member_replace_prints_how_to_start_the_new_member(int learners, string flag, string variable)
    {
        _contacts.Response = new() { Header = s_header, MaxLearners = learners };
        _members.Add(new Member { ID = 0xb2, IsLearner = true, PeerURLs = { "http://b2:2380" } });
        _members[0].Name = "$m1";

        // On a slow machine, the command can time out before it prints anything. In that case, retry with a longer --wait.
        (int Code, string Output, string Error) result = (0, "", "");
        for (int limit = 50; limit < 60_000 && result.Output.Length == 0; limit *= 4)
        {
            result = await RunAsync($"member replace $m1 --name=it's --peer-urls=http://b2:2380 --wait={limit}ms");
        }

        Assert.Equal(5, result.Code);
        Assert.Equal($"""

            Start the new member with an empty data directory. Add the flags of the others, such as TLS and compaction:

            etcd --name 'it'\''s' --initial-advertise-peer-urls http://b2:2380 --join {_server.Endpoint}.a1{flag}

            Or with these variables, which Go etcd also has:

            ETCD_NAME="it's"
            ETCD_INITIAL_CLUSTER='$m1=http://a1:2380,it'\''s=http://b2:2380'
            ETCD_INITIAL_ADVERTISE_PEER_URLS="http://b2:2380"
            ETCD_INITIAL_CLUSTER_STATE="existing"{variable}

            Waiting for it's to start

            """, result.Output);
    }

    [Theory]
    [InlineData(true, "", " --cluster-secret SECRET_FILE\n")]
    [InlineData(false, " --user=admin:secret", " --cert-file CERT_FILE --key-file KEY_FILE --peer-cert-file PEER_CERT_FILE "
        + "--peer-key-file PEER_KEY_FILE --peer-trusted-ca-file PEER_CA_FILE --join-user admin --join-password-file "
        + "PASSWORD_FILE\n")]
    public async Task Member_replace_prints_placeholders_for_the_secret_or_the_certificates(bool hasSecret, string login,
        string flags)
    {
        _contacts.Response = new() { Header = s_header, Secret = hasSecret ? new() : null };
        _members[0].PeerURLs[0] = "https://a1:2380";
        _members[0].ClientURLs.Add("https://[");
        _members.Add(new Member { ID = 0xb2, IsLearner = true, PeerURLs = { "https://b2:2380" } });

        string output = "";
        for (int limit = 50; limit < 60_000 && output.Length == 0; limit *= 4)
        {
            output = (await RunAsync($"member replace m1 --peer-urls=https://b2:2380 --wait={limit}ms{login}")).Output;
        }

        Assert.Contains(flags, output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("member remove m1")]
    [InlineData("member replace m1 --name=m2 --peer-urls=http://b2:2380 --wait=60s")]
    public async Task A_removal_says_which_endpoint_has_gone_and_what_to_write_instead(string line)
    {
        await using FakeServer successor = await FakeServer.StartAsync(new Members(_members),
            new Statuses(new() { Header = new() { ClusterId = 7, MemberId = 0xb2 }, Leader = 0xb2 }));
        _status.Leader = 0xb2;
        _members[0].ClientURLs[0] = _server.Endpoint;
        Add(0xb2, "m2").ClientURLs[0] = successor.Endpoint;

        (int code, _, string error) = await RunAsync(line);

        Assert.Equal((0, $"Note: {_server.Endpoint} led to the removed member. In --endpoints or ETCDCTL_ENDPOINTS, write "
            + $"instead: {successor.Endpoint}\n"), (code, error));
    }

    [Fact]
    public async Task Etcdctl_member_replace_reports_no_change_if_the_member_is_already_a_voter_at_the_given_peer_URL() =>
        Assert.Equal(
            (0, "Nothing was changed: m1 (a1) is a voter at http://a1:2380\n", ""),
            await RunAsync("member replace m1 --peer-urls=http://a1:2380"));

    [Fact]
    public async Task A_change_with_the_wait_flag_says_once_why_it_waits()
    {
        (int code, _, string error) = await RunAsync("member remove f6 --wait=1m");

        Assert.Equal((0, "Waiting: etcdserver: unhealthy cluster\n"), (code, error));
    }

    private void AddNamed()
    {
        Add(0xb2, "db1");
        Add(0xc3, "b2");
        Add(0xd4, "twin");
        Add(0xe5, "twin").IsLearner = true;
    }

    /// <summary>Adds an unreachable member: its client URL is a socket that does not exist.</summary>
    private Member Add(ulong id, string name)
    {
        _members.Add(new Member
        {
            ID = id,
            Name = name,
            PeerURLs = { $"http://{id:x}:2380" },
            ClientURLs = { $"{_server.Endpoint}.{id:x}" },
        });
        return _members[^1];
    }

    private async Task<(int Code, string Output, string Error)> RunAsync(string line)
    {
        using var output = new MemoryStream();
        using var error = new StringWriter { NewLine = "\n" };
        (Stream realOutput, TextWriter realError) = (Printer.Output, Console.Error);
        try
        {
            Printer.Output = output;
            Console.SetError(error);
            int code = await CtlProgram.RunAsync([$"--endpoints={_server.Endpoint}", "--command-timeout=60s", .. line.Split(' ')],
                new Dictionary<string, string>());
            return (code, Encoding.UTF8.GetString(output.ToArray()), error.ToString());
        }
        finally
        {
            Console.SetError(realError);
            Printer.Output = realOutput;
        }
    }

    public sealed class Members(List<Member> members) : Cluster.ClusterBase
    {
        /// <summary>How often the removal of the member f6 is still refused.</summary>
        private int _refusals = 2;

        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberListResponse { Header = s_header, Members = { members } });

        public override Task<MemberAddResponse> MemberAdd(MemberAddRequest request, ServerCallContext context)
        {
            var added = new Member { ID = 0xb2, PeerURLs = { request.PeerURLs } };
            return Task.FromResult(new MemberAddResponse { Header = s_header, Member = added, Members = { members, added } });
        }

        public override Task<MemberRemoveResponse> MemberRemove(MemberRemoveRequest request, ServerCallContext context) =>
            request.ID == 0xf6 && _refusals-- > 0
                ? throw new RpcException(new Status(StatusCode.Unavailable, EtcdErrors.UnhealthyCluster.Message))
                : Task.FromResult(new MemberRemoveResponse { Header = s_header });

        public override Task<MemberUpdateResponse> MemberUpdate(MemberUpdateRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberUpdateResponse { Header = s_header });

        public override Task<MemberPromoteResponse> MemberPromote(MemberPromoteRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberPromoteResponse { Header = s_header });
    }

    public sealed class Logins : Protocol.Auth.AuthBase
    {
        public override Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context) =>
            Task.FromResult(new AuthenticateResponse { Token = "a.b.c" });
    }

    public sealed class ContactLists : Contacts.ContactsBase
    {
        /// <summary>Null for a member of Go etcd, which lacks the service.</summary>
        public ContactListResponse? Response { get; set; }

        public override Task<ContactListResponse> ContactList(ContactListRequest request, ServerCallContext context) =>
            Response is null ? base.ContactList(request, context) : Task.FromResult(Response);
    }

    public sealed class Statuses(StatusResponse status) : Maintenance.MaintenanceBase
    {
        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) => Task.FromResult(status);

        public override Task<MoveLeaderResponse> MoveLeader(MoveLeaderRequest request, ServerCallContext context) =>
            Task.FromResult(new MoveLeaderResponse());
    }
}
