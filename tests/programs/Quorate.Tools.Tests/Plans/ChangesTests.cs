using System.Text.Json;
using System.Text.RegularExpressions;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;
using Quorate.Tools.Plans;

namespace Quorate.Tools.Tests.Plans;

/// <summary>Tests "etcdutl changes" when it reads the history of a running cluster.</summary>
public sealed partial class ChangesTests
{
    [Theory]
    [InlineData("--all", "2 3 5")]
    [InlineData("--since-revision=3", "3 5")]
    [InlineData("--until-revision=4", "2 3")]
    [InlineData("--since=2001-01-01T00:00Z", "2 3 5")]
    [InlineData("--since-revision=7", "")]
    public async Task The_etcdutl_changes_command_filters_revisions_by_key_prefix_and_revision_range(
        string flag, string expected)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutAsync("/p/a=1", "/p/a=2", "/q=3", "/p/b=4", "/q=5");
        Assert.Equal(expected, string.Join(' ', (await etcd.OutputAsync("changes", "/p/", flag, "-w", "json"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonElement.Parse(line).GetProperty("revision"))));
    }

    [Fact]
    public async Task Etcdutl_changes_counts_all_events_of_a_revision_even_if_the_watch_response_is_fragmented()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync(("max-request-bytes", "2000"));
        string padding = new('k', 1500);
        await etcd.PutAsync([.. Enumerable.Range(0, 400).Select(number => $"/p/{number:D3}{padding}=")]);
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        string[] lines = WithoutTimes(await etcd.OutputAsync("changes", "--since-revision=402")).TrimEnd().Split('\n');
        Assert.Equal($"402  delete  \"/p/009{padding}\"", lines[9]);
        Assert.Equal(["402  and 390 more; in all 0 created, 0 updated, 400 deleted"], lines[10..]);
    }

    [Fact]
    public async Task The_etcdutl_changes_command_lists_only_changes_after_the_compacted_revision()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.Client.CompactAsync(await etcd.PutAsync("/p/a=1", "/p/a=2"));
        await etcd.PutAsync("/p/a=\u001b[2J");
        (int code, string output, string error) = await etcd.RunAsync("changes", "/p/");
        Assert.Equal((0, "4  update  \"/p/a\"  \"\\x1b[2J\"\n"), (code, WithoutTimes(output)));
        Assert.StartsWith("The changes up to revision 3 are compacted.", error);
    }

    [Theory]
    [InlineData(101, 10, 20)]
    [InlineData(105, 10, 20)]
    [InlineData(106, 20, 20)]
    [InlineData(194, 20, 20)]
    [InlineData(195, 20, 30)]
    [InlineData(201, 30, 30)]
    public void Looking_up_a_revision_by_time_never_returns_a_revision_written_after_that_time(
        long seconds, long before, long around)
    {
        var times = new RevisionTimes([(100, 10), (105, 20), (200, 30)]);
        var time = DateTimeOffset.FromUnixTimeSeconds(seconds);
        Assert.Equal((before, around), (times.Before(time), times.Around(time)));
        Assert.Equal([null, 105, 105, 200, null],
            ((long[])[10, 11, 20, 21, 31]).Select(revision => times.TimeOf(revision)?.ToUnixTimeSeconds()));
    }

    [Fact]
    public void The_timestamp_of_a_revision_is_the_earliest_time_at_which_any_member_had_reached_the_revision()
    {
        var times = new RevisionTimes([(100, 10), (900, 50)], [(110, 10), (200, 30), (800, 50)], [(700, 30), (801, 50)], []);
        var time = DateTimeOffset.FromUnixTimeSeconds(500);
        Assert.Equal((30, 30, 2), (times.Before(time), times.Around(time), times.MembersAt(time)));
        Assert.Equal(800, times.TimeOf(50)?.ToUnixTimeSeconds());
    }

    [Fact]
    public void Looking_up_a_revision_by_time_ignores_a_timestamp_from_a_clock_that_briefly_jumped_ahead()
    {
        var times = new RevisionTimes([(100, 10), (9000, 20), (110, 30), (200, 40)]);
        Assert.Equal(30, times.Before(DateTimeOffset.FromUnixTimeSeconds(150)));
    }

    [Theory]
    [InlineData(false, true, "7  1970-01-01T00:01:35Z..00:01:41Z  delete", "Times are approximate. To undo or restore, give")]
    [InlineData(false, false, "7  1970-01-01T00:01:40Z  delete", "Times are when the backup received the changes. To undo")]
    [InlineData(true, true, """
        {"revision":7,"time":"1970-01-01T00:01:40Z","earliest":"1970-01-01T00:01:35Z","latest":"1970-01-01T00:01:41Z",
        """, "")]
    public void A_time_is_printed_only_as_precisely_as_it_is_known(bool isJson, bool hasMarks, string line, string note)
    {
        using StringWriter text = new(), error = new();
        var output = new ChangesOutput(new CommandStreams(text, error, null), isJson, showsAll: false, hasMarks);
        output.Add(new Event { Type = Event.Types.EventType.Delete, Kv = new() { ModRevision = 7 } },
            DateTimeOffset.FromUnixTimeSeconds(100));
        output.ExplainTimes();
        Assert.StartsWith(line, text.ToString());
        Assert.StartsWith(note, error.ToString());
    }

    [Fact]
    public void A_printed_range_is_not_accepted_as_a_time() => Assert.Throws<CommandException>(() =>
        TimeText.Parse("time", "2026-12-23T10:04:25Z..10:04:31Z", TimeProvider.System));

    private static string WithoutTimes(string output) => Time().Replace(output, "");

    [GeneratedRegex(@"  \d{4}-[-\dT:]+Z\.\.[\d:]+Z")]
    private static partial Regex Time();
}
