using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Tools.Tests;

/// <summary>Compares etcdctl's output for fixed responses with that of the Go etcdctl (spec 07).</summary>
[Collection("console")]
public sealed class OutputTests : IAsyncLifetime
{
    private readonly FakeEtcd _etcd = new();
    private FakeServer _server = null!;

    public async ValueTask InitializeAsync() => _server = await FakeServer.StartAsync(
        new FakeEtcd.Keys(_etcd), new FakeEtcd.Leases(), new FakeEtcd.Members(), new FakeEtcd.Users(_etcd), new FakeLimits());

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData("get foo", "foo\nbar\n")]
    [InlineData("get foo --print-value-only", "bar\n")]
    [InlineData("get foo --hex", "\\x66\\x6f\\x6f\n\\x62\\x61\\x72\n")]
    [InlineData("get foo -w json", """
        {"header":{"cluster_id":10778735526332757325,"member_id":1825309425148717928,"revision":2,"raft_term":2},"kvs":[{"key":"Zm9v","create_revision":2,"mod_revision":2,"version":1,"value":"YmFy"}],"count":1}

        """)]
    [InlineData("get nokey -w json",
        "{\"header\":{\"cluster_id\":10778735526332757325,\"member_id\":1825309425148717928,\"revision\":2,\"raft_term\":2}}\n")]
    [InlineData("get nokey", "")]
    [InlineData("get foo -w fields", """
        "ClusterID" : 10778735526332757325
        "MemberID" : 1825309425148717928
        "Revision" : 2
        "RaftTerm" : 2
        "Key" : "foo"
        "CreateRevision" : 2
        "ModRevision" : 2
        "Version" : 1
        "Value" : "bar"
        "Lease" : 0
        "More" : false
        "Count" : 1

        """)]
    [InlineData("put foo bar", "OK\n")]
    [InlineData("put foo bar --prev-kv", "OK\nfoo\nold\n")]
    [InlineData("pu foo bar", "OK\n")]
    [InlineData("del zz -w json",
        "{\"header\":{\"cluster_id\":10778735526332757325,\"member_id\":1825309425148717928,\"revision\":2,\"raft_term\":2}}\n")]
    [InlineData("compact 22", "compacted revision 22\n")]
    [InlineData("lease grant 100", "lease 4be8a20afe43c10b granted with TTL(100s)\n")]
    [InlineData("lease timetolive deadbeef", "lease 00000000deadbeef already expired\n")]
    [InlineData("lease timetolive deadbeef -w json", """
        {"cluster_id":10778735526332757325,"member_id":1825309425148717928,"revision":2,"raft_term":2,"id":3735928559,"ttl":-1,"granted-ttl":0,"keys":null}

        """)]
    [InlineData("member list", """
        b0d729fd02cd7528, unstarted, , http://127.0.0.1:21533,http://127.0.0.1:21534, , true
        d561be1175634be8, started, n1, http://127.0.0.1:21511, http://127.0.0.1:21510, false

        """)]
    [InlineData("mem l -w table", """
        +------------------+-----------+------+-----------------------------------------------+------------------------+------------+
        |        ID        |  STATUS   | NAME |                  PEER ADDRS                   |      CLIENT ADDRS      | IS LEARNER |
        +------------------+-----------+------+-----------------------------------------------+------------------------+------------+
        | b0d729fd02cd7528 | unstarted |      | http://127.0.0.1:21533,http://127.0.0.1:21534 |                        |       true |
        | d561be1175634be8 |   started |   n1 |                        http://127.0.0.1:21511 | http://127.0.0.1:21510 |      false |
        +------------------+-----------+------+-----------------------------------------------+------------------------+------------+

        """)]
    [InlineData("member add n2 --learner --peer-urls=http://127.0.0.1:21533,http://127.0.0.1:21534", """
        Member b0d729fd02cd7528 added as learner to cluster  d3a56ef9b7a7a2c

        ETCD_NAME="n2"
        ETCD_INITIAL_CLUSTER="n2=http://127.0.0.1:21533,n2=http://127.0.0.1:21534,n1=http://127.0.0.1:21511"
        ETCD_INITIAL_ADVERTISE_PEER_URLS="http://127.0.0.1:21533,http://127.0.0.1:21534"
        ETCD_INITIAL_CLUSTER_STATE="existing"

        """)]
    [InlineData("member remove bf775f40956a456f", "Member bf775f40956a456f removed from cluster  d3a56ef9b7a7a2c\n")]
    public async Task Etcdctl_commands_print_the_same_output_as_in_the_Go_etcdctl(string line, string expected)
    {
        (int code, string output, string error) = await RunAsync(line);
        Assert.Equal((0, expected, ""), (code, output, error));
    }

    [Fact]
    public async Task Etcdctl_prints_the_serialized_response_if_the_output_format_is_protobuf()
    {
        (_, string output, _) = await RunAsync("get foo -w protobuf", asHex: true);
        Assert.Equal("0a1908cdeac9f7a5dbf0ca950110e8d6a59985a8b3aa191802200212100a03666f6f10021802200"
            + "12a036261722001", output);
    }

    [Fact]
    public async Task Etcdctl_txn_reads_comparisons_success_requests_and_failure_requests_from_standard_input()
    {
        const string Input = "mod(\"foo\") > \"0\"\n\nput foo \"over\"\nget foo\n\nput foo 'created'\ndel bar\n\n";
        (int code, string output, string error) = await RunAsync("txn", Input);
        Assert.Equal((0, "SUCCESS\n\nOK\n\nfoo\nover\n", ""), (code, output, error));
        var expected = new TxnRequest
        {
            Compare =
            {
                new Compare
                {
                    Result = Compare.Types.CompareResult.Greater,
                    Target = Compare.Types.CompareTarget.Mod,
                    Key = ByteString.CopyFromUtf8("foo"),
                    ModRevision = 0,
                },
            },
            Success =
            {
                new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("foo"),
                    Value = ByteString.CopyFromUtf8("over") } },
                new RequestOp { RequestRange = new RangeRequest { Key = ByteString.CopyFromUtf8("foo") } },
            },
            Failure =
            {
                new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("foo"),
                    Value = ByteString.CopyFromUtf8("created") } },
                new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("bar") } },
            },
        };
        Assert.Equal(expected, _etcd.Transactions.Single());
    }

    [Fact]
    public async Task Etcdctl_put_reads_its_value_unchanged_from_standard_input()
    {
        await RunAsync("put ml", "a\nb\n");
        Assert.Equal("a\nb\n", _etcd.Puts.Single().Value.ToStringUtf8());
    }

    [Theory]
    [InlineData("get", 128, "get command needs one argument as key and an optional argument as range_end")]
    [InlineData("get a b --prefix", 128, "too many arguments, only accept one argument when `--prefix` or `--from-key` is set")]
    [InlineData("get a --prefix --from-key", 128, "`--prefix` and `--from-key` cannot be set at the same time, choose one")]
    [InlineData("get a --order x", 4, "bad sort order x")]
    [InlineData("get a --consistency x", 4, "unknown consistency flag \"x\"")]
    [InlineData("get a --min-mod-rev=5 --max-mod-rev=3", 4, "getMinModRev(=5) > getMaxModRev(=3)")]
    [InlineData("get foo -w table", 4, "table not supported as output format")]
    [InlineData("get foo -w nonsense", 4, "unsupported output format")]
    [InlineData("put", 128, "put command needs 1 argument and input from stdin or 2 arguments")]
    [InlineData("put a", 128, "put command needs 1 argument and input from stdin or 2 arguments")]
    [InlineData("put a b --ignore-value", 128, "put command needs only 1 argument when 'ignore-value' is set")]
    [InlineData("put a b --lease zz", 128,
        "bad lease ID (strconv.ParseInt: parsing \"zz\": invalid syntax), expecting ID in Hex")]
    [InlineData("del", 128, "del command needs one argument as key and an optional argument as range_end")]
    [InlineData("compact abc", 1, "strconv.ParseInt: parsing \"abc\": invalid syntax")]
    [InlineData("compact", 128, "compaction command needs 1 argument")]
    [InlineData("txn x", 128, "txn command does not accept argument")]
    [InlineData("watch", 128, "bad number of arguments")]
    [InlineData("watch k --", 128, "bad number of arguments (found separator --, but no commands)")]
    [InlineData("watch a b --prefix", 128, "`range_end` and `--prefix` are mutually exclusive")]
    [InlineData("lease grant abc", 128, "bad TTL (strconv.ParseInt: parsing \"abc\": invalid syntax)")]
    [InlineData("lease revoke 1", 1, "failed to revoke lease (etcdserver: requested lease not found)")]
    [InlineData("member remove", 128, "member ID is not provided")]
    [InlineData("member add", 128, "member name not provided")]
    [InlineData("member add n", 128, "member peer urls not provided")]
    [InlineData("member add n http://a:1", 128, "too many arguments, did you mean --peer-urls=http://a:1")]
    [InlineData("member add n --peer-urls=bad", 1, "URL scheme must be http, https, unix, or unixs: bad")]
    [InlineData("member list --consistency=x", 4, "unknown consistency flag \"l\"")]
    [InlineData("lock", 128, "lock takes a lock name argument and an optional command to execute")]
    [InlineData("elect a", 128, "no proposal argument but -l not set")]
    [InlineData("elect -l a b", 128, "proposal given but -l is set")]
    [InlineData("downgrade enable", 128, "TARGET_VERSION not provided")]
    [InlineData("check perf --load zz", 4, "unknown load option zz")]
    [InlineData("completion ksh", 1, "invalid argument \"ksh\" for \"etcdctl completion\"")]
    [InlineData("make-mirror", 128, "make-mirror takes one destination argument")]
    [InlineData("get a --cert=", 128, "empty string is passed to --cert option")]
    [InlineData("get a --cert=/x", 128, "KeyFile and CertFile must both be present[key: , cert: /x]")]
    public async Task Etcdctl_fails_with_the_same_error_messages_and_exit_codes_as_the_Go_etcdctl(
        string line, int code, string text)
    {
        (int exit, string output, string error) = await RunAsync(line);
        Assert.Equal((code, "", $"Error: {text}\n"), (exit, output, error));
    }

    [Theory]
    [InlineData("foo", "malformed comparison: foo")]
    [InlineData("mod(foo) > \"0\"", "malformed comparison: mod(foo) > \"0\"; got mod(\"\")  \"\"")]
    [InlineData("mod(\"foo\") > 0", "malformed comparison: mod(\"foo\") > 0; got mod(\"foo\") > \"\"")]
    [InlineData("mod(\"foo\")>\"0\"", "malformed comparison: mod(\"foo\")>\"0\"; got mod(\"foo\")  \"\"")]
    [InlineData("blah(\"foo\") > \"0\"", "malformed comparison: blah(\"foo\") > \"0\" (unknown target blah)")]
    [InlineData("mod(\"foo\") > \"abc\"", "invalid txn compare request: mod(\"foo\") > \"abc\"")]
    [InlineData("lease(\"foo\") = \"0x\"", "invalid txn compare request: lease(\"foo\") = \"0x\"")]
    [InlineData("lease(\"foo\") = \"0x-1\"", "invalid txn compare request: lease(\"foo\") = \"0x-1\"")]
    public async Task Etcdctl_txn_rejects_a_malformed_comparison(string compare, string text)
    {
        (int code, string output, string error) = await RunAsync("txn", $"{compare}\n\n\n\n");
        Assert.Equal((3, "", $"Error: {text}\n"), (code, output, error));
        Assert.Equal((3, "", "Error: EOF\n"), await RunAsync("txn", "mod(\"foo\") > \"0\"\n\nput a b\n\nget a"));
        Assert.Empty(_etcd.Transactions);
    }

    /// <summary>
    /// Setting a flag both in the environment and on the command line is an error. An unknown ETCDCTL_ variable is only logged.
    /// </summary>
    [Fact]
    public async Task An_environment_variable_can_set_an_etcdctl_flag()
    {
        Assert.Equal((0, "bar\n", ""), await RunAsync("get foo --print-value-only", environment: ("ETCDCTL_WRITE_OUT", "")));
        (_, string output, _) = await RunAsync("get nokey", environment: ("ETCDCTL_WRITE_OUT", "json"));
        Assert.StartsWith("{\"header\"", output, StringComparison.Ordinal);
        (int code, output, string error) = await RunAsync("get foo -w json", environment: ("ETCDCTL_WRITE_OUT", "table"));
        Assert.Equal((1, ""), (code, output));
        Assert.Contains("\"level\":\"fatal\"", error, StringComparison.Ordinal);
        (code, output, error) = await RunAsync("get foo", environment: ("ETCDCTL_FOO", "1"));
        Assert.Equal((0, "foo\nbar\n"), (code, output));
        Assert.Contains("\"msg\":\"unrecognized environment variable\",\"environment-variable\":\"ETCDCTL_FOO\"", error,
            StringComparison.Ordinal);
        Assert.Equal((0, "foo\nbar\n", ""), await RunAsync("get foo", environment: ("ETCDCTL_API", "3")));
        (_, _, error) = await RunAsync("get foo", environment: ("ETCDCTL_API", "2"));
        Assert.Contains("\"environment-variable\":\"ETCDCTL_API\"", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("profile", "ETCDCTL_PROFILE")]
    [InlineData("cluster-secret", "ETCDCTL_CLUSTER_SECRET")]
    public async Task A_flag_that_only_Quorate_has_overrides_its_variable(string flag, string variable)
    {
        Assert.Contains("from-variable", (await RunAsync("get foo", environment: (variable, "from-variable"))).Error);
        Assert.Contains("from-flag", (await RunAsync($"get foo --{flag}=from-flag", environment: (variable, "other"))).Error);
    }

    [Fact]
    public async Task The_help_of_etcdctl_names_the_flags_for_connecting()
    {
        (int code, string output, string error) = await RunAsync("--help");
        Assert.Equal((0, ""), (code, error));
        Assert.Matches("\nCommon flags:\n +--endpoints strings .*\n +--profile string ", output);
        Assert.EndsWith("for a list of global command-line options (applies to all commands).\n", output);
    }

    [Fact]
    public async Task The_help_of_a_group_lists_nested_commands_with_all_their_words() =>
        Assert.Matches("\n  secret new +Creates .*\n  secret rotate +Replaces ", (await RunAsync("cluster --help")).Output);

    [Theory]
    [InlineData("0", 0)]
    [InlineData("10", 10)]
    [InlineData("-10", -10)]
    [InlineData("7587899940312185604", 0x694da2cb1583fb04)]
    [InlineData("694da2cb1583fb04", 0x694da2cb1583fb04)]
    [InlineData("-00000000000001a", -0x1a)]
    [InlineData("0x10", 16)]
    [InlineData("0000000000000007", 7)]
    [InlineData("8000000000000000", 8000000000000000)]
    public async Task A_transaction_compares_a_lease_with_a_decimal_or_hexadecimal_ID(string text, long id)
    {
        Assert.Equal(0, (await RunAsync("txn", $"lease(\"k\") = \"{text}\"\n\n\n\n")).Code);
        Assert.Equal(id, Assert.Single(_etcd.Transactions).Compare[0].Lease);
    }

    [Theory]
    [InlineData("1234567890123456", "0x1234567890123456", 0x1234567890123456, "+1234567890123456", 1234567890123456)]
    [InlineData("0000000000000010", "0x0000000000000010", 16, "+10", 10)]
    [InlineData("-000000000000010", "-0x000000000000010", -16, "-00000000000000010", -10)]
    public async Task A_lease_ID_with_two_meanings_is_refused_with_a_spelling_for_each(string text, string hex, long asHex,
        string number, long asNumber)
    {
        Assert.Equal((3, "", $"Error: the lease ID \"{text}\" could be hexadecimal or decimal. Write \"{hex}\" for the "
            + $"hexadecimal ID that `lease grant` prints, or \"{number}\" for the decimal number\n"),
            await RunAsync("txn", $"lease(\"k\") = \"{text}\"\n\n\n\n"));
        await RunAsync("txn", $"lease(\"k\") = \"{hex}\"\nlease(\"k\") = \"{number}\"\n\n\n\n");
        Assert.Equal([asHex, asNumber], Assert.Single(_etcd.Transactions).Compare.Select(compare => compare.Lease));
    }

    [Theory]
    [InlineData("true", 0)]
    [InlineData("false", 1)]
    public async Task A_flag_conflicts_with_its_variable_only_if_their_values_differ(string value, int code) =>
        Assert.Equal(code, (await RunAsync("get foo --hex", environment:
            [("ETCDCTL_HEX", value), ("ETCDCTL_ENDPOINTS", _server.Endpoint)])).Code);

    [Theory]
    [InlineData("--ca-file ca.crt member list", "--ca-file\nWrite --cacert instead.\n")]
    [InlineData("member list --cert-file=a", "--cert-file\nWrite --cert instead.\n")]
    [InlineData("member list --key-file=a", "--key-file\nWrite --key instead.\n")]
    public async Task The_old_name_of_a_flag_gets_the_new_one(string line, string text) =>
        Assert.StartsWith($"Error: unknown flag: {text}", (await RunAsync(line)).Error);

    [Theory]
    [InlineData("–endpoints=a member list", "write --endpoints with plain hyphens")]
    [InlineData("member add m2 —peer-urls=http://a:1 -–learner", "write --peer-urls, --learner with plain hyphens")]
    [InlineData("member add m2 --peer-urls “http://a:1”", "write plain ones")]
    [InlineData("get foo -w=‘json’", "write plain ones")]
    [InlineData("get foo --limit\u00A01", "type the spaces of the command line again")]
    public async Task A_command_line_with_typographic_characters_fails_with_what_to_write(string line, string remedy) =>
        Assert.Contains(remedy, (await RunAsync(line)).Error);

    [Fact]
    public async Task Keys_and_values_may_have_typographic_characters()
    {
        Assert.Equal((0, "OK\n", ""), await RunAsync("put –key “value”"));
        Assert.DoesNotContain("ypographic", (await RunAsync("put “key” 1–2 --nonsense")).Error);
    }

    [Fact]
    public async Task The_debug_flag_makes_etcdctl_print_its_global_flags_as_environment_variables()
    {
        (int code, string output, string error) = await RunAsync("get foo --debug --hex");
        Assert.Equal((0, "\\x66\\x6f\\x6f\n\\x62\\x61\\x72\n"), (code, output));
        Assert.Contains($"ETCDCTL_ENDPOINTS=[{_server.Endpoint}]\nETCDCTL_HEX=true\n", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--user=root:secret", "ETCDCTL_USER=root:***\n")]
    [InlineData("--user=root --password=secret", "ETCDCTL_PASSWORD=***\nETCDCTL_USER=root\n")]
    [InlineData("--auth-jwt-token=secret", "ETCDCTL_AUTH_JWT_TOKEN=***\n")]
    public async Task The_debug_flag_hides_passwords_and_tokens(string flags, string expected)
    {
        (_, _, string error) = await RunAsync($"get foo --debug {flags}");
        Assert.Contains(expected, error, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", error, StringComparison.Ordinal);
    }

    /// <summary>Also checks that etcdctl exits with code 2 if the password is wrong.</summary>
    [Fact]
    public async Task Etcdctl_logs_in_before_the_request_if_the_user_flag_is_set()
    {
        Assert.Equal((0, "foo\nbar\n", ""), await RunAsync("get foo --user=root:secret --dial-timeout=60s"));
        Assert.Equal(["token of root"], _etcd.Tokens);
        Assert.Equal((2, "", "Error: etcdserver: authentication failed, invalid user ID or password\n"),
            await RunAsync("get foo --user=root --password=bad --dial-timeout=60s"));
    }

    [Fact]
    public async Task Etcdctl_prints_a_usage_hint_or_a_suggested_spelling_for_an_unknown_command_or_flag()
    {
        (int code, string output, string error) = await RunAsync("bogus");
        Assert.Equal((1, "", "Error: unknown command \"bogus\" for \"etcdctl\"\nRun 'etcdctl --help' for usage.\n"),
            (code, output, error));
        (code, _, error) = await RunAsync("membre list");
        Assert.Equal(1, code);
        Assert.Contains("Did you mean this?\n\tmember\n", error, StringComparison.Ordinal);
        Assert.Equal((1, "", "Error: unknown command \"grunt\" for \"etcdctl lease\"\n\nDid you mean this?\n\tgrant\n\n"
            + "Run 'etcdctl lease --help' for usage.\n"),
            await RunAsync("lease grunt 5"));
        (code, output, error) = await RunAsync("lease");
        Assert.Equal((0, ""), (code, error));
        Assert.Contains("  grant ", output, StringComparison.Ordinal);
        (code, output, error) = await RunAsync("get a --nonsense");
        Assert.Equal((1, ""), (code, output));
        Assert.StartsWith("Error: unknown flag: --nonsense\n", error, StringComparison.Ordinal);
        Assert.Contains("etcdctl get", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("member promote b0d729fd02cd7528", "start nœud")]
    [InlineData("member promote b0d729fd02cd7528 --wait=1ms", "start nœud")]
    [InlineData("member promote --name=n2", "no learner is named n2, and learner b0d729fd02cd7528 has not started: start it at "
        + "http://127.0.0.1:21533,http://127.0.0.1:21534")]
    public async Task Etcdctl_member_promote_prints_advice_below_the_error_message_if_the_learner_is_not_ready(
        string line, string advice)
    {
        (int code, string output, string error) = await RunAsync(line);

        // A fast machine can retry within the millisecond.
        Assert.Equal((1, "", $"Error: {EtcdErrors.LearnerNotReady.Message}\n{advice}\n"),
            (code, output, error.Replace($"Waiting: {advice}\n", "", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("limit set prefix /a/ --keys 7 --bytes=1.5MB",
        "prefix \"/a/\" bytes: 5 B of 1.5 MB\nprefix \"/a/\" keys: 5 of 7\n")]
    [InlineData("limit set prefix a --keys=0 --hex", "prefix \\x61 keys: 5 of 0\n")]
    [InlineData("limit delete user u leases", "user \"u\" leases: deleted\n")]
    [InlineData("limit delete prefix p", "prefix \"p\" bytes: deleted\nprefix \"p\" keys: deleted\n")]
    [InlineData("limit set user u --writes-per-second=0 -w json", """
        {"header":{"member_id":1},"limits":[{"kind":"writes-per-second","subject":"dQ==","max":0,"used":5,"refusals":2}]}

        """)]
    [InlineData("limit set user u --watchers=9 -w fields", """
        "ClusterID" : 0
        "MemberID" : 1
        "RaftTerm" : 0
        "Kind" : "watchers"
        "Subject" : "u"
        "Max" : 9
        "Used" : 5
        "Refusals" : 2

        """)]
    [InlineData("limit set user u --leases=9 -w table", """
        +----------+--------+------+-----+----------+
        | SUBJECT  | LIMIT  | USED | MAX | REFUSALS |
        +----------+--------+------+-----+----------+
        | user "u" | leases |    5 |   9 |        2 |
        +----------+--------+------+-----+----------+

        """)]
    public async Task Etcdctl_limit_prints_the_resource_quotas_of_users_and_key_prefixes_in_each_output_format(
        string line, string expected) =>
        Assert.Equal((0, expected, ""), await RunAsync(line));

    [Theory]
    [InlineData("limit set u --leases=1", 128, "limit set command needs \"user <name>\" or \"prefix <prefix>\"")]
    [InlineData("limit set prefix /a/", 128, "limit set command needs at least one of --bytes, --keys")]
    [InlineData("limit set prefix /a/ --leases=1", 128, "a prefix has no limit \"leases\", only bytes, keys")]
    [InlineData("limit set user u --leases=-1", 128, "--leases needs a whole number of 0 or more, not \"-1\"")]
    [InlineData("limit set prefix /a/ --bytes=x", 128, "--bytes needs a size such as 4096, 500kB, 1.5GB or 64MiB, not \"x\"")]
    [InlineData("limit delete user u watcher", 128,
        "a user has no limit \"watcher\", only writes-per-second, read-bytes-per-second, watchers, leases")]
    [InlineData("limit set user u --read-bytes-per-second=-1", 128,
        "--read-bytes-per-second needs a size such as 4096, 500kB, 1.5GB or 64MiB, not \"-1\"")]
    public async Task The_etcdctl_limit_command_prints_an_error_for_invalid_arguments(
        string line, int code, string error) =>
        Assert.Equal((code, "", $"Error: {error}\n"), await RunAsync(line));

    [Fact]
    public async Task The_own_release_follows_the_two_lines_of_etcd() => Assert.Matches(
        $@"^etcdctl version: 3\.7\.5\nAPI version: 3\.7\nQuorate Version: {GetType().Assembly.GetName().Version!.ToString(3)}",
        (await RunAsync("version")).Output);

    [Theory]
    [InlineData("backup run", "use `etcdutl backup` or `etcdctl snapshot save`")]
    [InlineData("recover", "use `etcdutl recover`")]
    public async Task A_command_of_etcdutl_is_named(string line, string advice) =>
        Assert.Contains(advice, (await RunAsync(line)).Error);

    private Task<(int Code, string Output, string Error)> RunAsync(string line, string input = "", bool asHex = false,
        params (string Name, string Value)[] environment) => InProcessEtcdctl.RunAsync(
            line is "version" or "bogus" ? [line] : [$"--endpoints={_server.Endpoint}", .. line.Split(' ')],
            input, asHex, environment);
}
