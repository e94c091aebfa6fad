using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Protocol.Observing;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class CallsCommandTests : IAsyncDisposable
{
    private readonly FakeCallCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Records_are_merged_by_time_and_then_by_revision_and_the_limit_keeps_the_newest()
    {
        await _cluster.AddAsync(Response(Deletion(1, 5, "ann", "/old"), Deletion(3, 8, "ann", "/a/", "/a0")));
        await _cluster.AddAsync(Response(Deletion(2, 6, "", "/k"), Deletion(3, 7, "bob", "a", "c")));
        Assert.StartsWith("""
            TIME                  MEMBER  USER  ADDRESS     METHOD       REVISION  OUTCOME  DETAILS
            1970-01-01T00:00:02Z  m2      -     10.0.0.1:9  DeleteRange  6         OK       delete /k
            1970-01-01T00:00:03Z  m2      bob   10.0.0.1:9  DeleteRange  7         OK       delete from a to c (1 deleted)
            1970-01-01T00:00:03Z  m1      ann   10.0.0.1:9  DeleteRange  8         OK       delete prefix /a/ (1 deleted)

            Older calls match as well
            """, await _cluster.RunAsync("calls --limit=3"));
        Assert.DoesNotContain("Older calls", await _cluster.RunAsync("calls --limit=4"));
    }

    [Fact]
    public async Task Text_and_JSON_say_what_is_not_covered()
    {
        var horizon = new CallHorizon { Kind = Kind.Delete, TimeUnixMs = 7000 };
        await _cluster.AddAsync(new CallListResponse { StartedUnixMs = 5000, IsOwnOnly = true, Horizons = { horizon } });
        await _cluster.AddGoMemberAsync();
        await _cluster.AddDeadMemberAsync();
        string[] notes = [.. JsonNode.Parse(await _cluster.RunAsync("calls -w json"))!["notes"]!.AsArray().GetValues<string>()];
        Assert.Collection(notes,
            note => Assert.StartsWith("Calls served by m2 are missing: members of Go etcd", note),
            note => Assert.StartsWith("Calls served by m3 are missing: ", note),
            note => Assert.StartsWith("Only your own calls", note),
            note => Assert.Equal("m1 has discarded older records: delete until 1970-01-01T00:00:07Z.", note),
            note => Assert.StartsWith("Records begin when a member starts (m1 1970-01-01T00:00:05Z)", note));
        Assert.Equal($"No recorded call matches.\n\n{string.Join('\n', notes)}\n", await _cluster.RunAsync("calls"));
    }

    [Theory]
    [InlineData(5L, "Records begin")]
    [InlineData(null, "Records begin")]
    [InlineData(7L, "The current value of /k is from revision 7, which has no record here.")]
    [InlineData(0L, "/k no longer exists, and its deletion has no record here.")]
    public async Task The_first_note_says_if_the_last_listed_writer_is_not_the_last_one(long? current, string note)
    {
        CallRecord put = Deletion(1, 5, "ann", "/k");
        (put.Keys[0].Action, put.Keys[0].Deleted, put.Repeats) = (Action.Put, 0, 2);
        CallListResponse response = Response(put);
        response.MergeFrom(current is null ? null : new CallListResponse { ModRevision = current.Value });
        await _cluster.AddAsync(response);
        Assert.Contains($"put /k; the last of 3 such calls\n\n{note}", await _cluster.RunAsync("calls /k"));
    }

    [Theory]
    [InlineData("calls", """{"kinds":["DELETE","ADMIN"],"limit":30}""")]
    [InlineData("calls /a/", """{"key":"L2Ev","range_end":"L2Ew","limit":30}""")]
    [InlineData("calls /a/ --prefix=false", """{"key":"L2Ev","limit":30}""")]
    [InlineData("calls /a --since=-1m --limit=0", """{"key":"L2E=","max_age_ms":60000,"limit":10000}""")]
    [InlineData("calls /a --since=0s", """{"key":"L2E=","limit":30}""")]
    [InlineData("calls --key /a", """{"key":"L2E=","limit":30}""")]
    [InlineData("calls --key=/a/ --prefix", """{"key":"L2Ev","range_end":"L2Ew","limit":30}""")]
    [InlineData("calls --caller=ann --since=1m --limit=2", """{"user":"ann","max_age_ms":60000,"limit":2}""")]
    [InlineData("calls --kind=write,failed", """{"kinds":["WRITE","FAILED"],"limit":30}""")]
    [InlineData("calls --kind=all", """{"kinds":["WRITE","DELETE","ADMIN","FAILED","SLOW","LOGIN"],"limit":30}""")]
    [InlineData("calls --slow", """{"kinds":["SLOW"],"limit":30}""")]
    public async Task The_arguments_select_the_records(string words, string request)
    {
        await _cluster.AddAsync(Response());
        await _cluster.RunAsync(words);
        Assert.Equal(CallListRequest.Parser.ParseJson(request), _cluster.LastRequest);
    }

    [Fact]
    public async Task A_slow_call_that_timed_out_shows_its_phases_and_that_it_may_have_taken_effect()
    {
        CallRecord call = Deletion(1, 0, "ann", "/k");
        (call.Outcome, call.DurationUs, call.QueueUs, call.CommitUs) = ("Unavailable", 7_000_000, 500_000, 6_500_000);
        await _cluster.AddAsync(Response(call));
        Assert.Matches("TOOK +QUEUE +COMMIT +APPLY .*\n.* 7s +500ms +6.5s +0ms +Unavailable +delete /k; may have taken effect\n",
            await _cluster.RunAsync("calls --slow"));
    }

    [Fact]
    public async Task Keys_and_names_are_escaped_in_text_and_exact_in_JSON()
    {
        const string Name = "\e[2J\n\u202e";
        await _cluster.AddAsync(Response(new CallRecord(Deletion(1, 5, Name, Name)) { Subject = $"user {Name}" }));
        foreach (string format in (string[])["simple", "table"])
        {
            string output = await _cluster.RunAsync($"calls -w {format}");
            Assert.Equal(3, output.AsSpan().Count(@"\x1b[2J\n\u202e"));
            Assert.DoesNotMatch("[^\n -~]", output);
        }

        Assert.Contains(@"delete \x1b\x5b\x32\x4a\x0a\xe2\x80\xae;", await _cluster.RunAsync("calls --hex"));
        Assert.Equal(JsonNode.Parse("""
            [{"time":"1970-01-01T00:00:01.000Z","member":"m1","user":"\u001b[2J\n\u202e","address":"10.0.0.1:9",
            "method":"DeleteRange","kinds":["delete"],"keys":[{"action":"delete","key":"G1sySgrigK4=","deleted":1}],
            "subject":"user \u001b[2J\n\u202e","revision":5,"outcome":"OK","request_bytes":0,"response_bytes":0,"duration_us":0,
            "queue_us":0,"commit_us":0,"apply_us":0}]
            """)!.ToJsonString(), JsonNode.Parse(await _cluster.RunAsync("calls -w json"))!["calls"]!.ToJsonString());
    }

    [Theory]
    [InlineData("a b", "at most one key")]
    [InlineData("", "the key is empty")]
    [InlineData("--prefix", "--prefix needs a key")]
    [InlineData("-w fields", "--write-out must be simple, table or json")]
    [InlineData("--limit=10001", "--limit must be")]
    [InlineData("--since=soon", "--since must be a time")]
    [InlineData("--kind=write,read", "--kind must be")]
    [InlineData("--slow --kind=write", "cannot be used together")]
    public async Task Bad_arguments_are_refused(string words, string message)
    {
        await _cluster.AddAsync(Response());
        (int code, _, string error) = await _cluster.TryAsync($"calls {words}");
        Assert.NotEqual(0, code);
        Assert.Contains(message, error);
        Assert.Null(_cluster.LastRequest);
    }

    private static CallListResponse Response(params CallRecord[] records) => new() { Records = { records } };

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static CallRecord Deletion(int second, int revision, string user, string key, string end = "") => new()
    {
        TimeUnixMs = second * 1000,
        User = user,
        Address = "10.0.0.1:9",
        Method = "DeleteRange",
        Kinds = { Kind.Delete },
        Keys = { new KeyAccess { Action = Action.Delete, Key = Bytes(key), RangeEnd = Bytes(end), Deleted = 1 } },
        Revision = revision,
        Outcome = "OK",
    };
}
