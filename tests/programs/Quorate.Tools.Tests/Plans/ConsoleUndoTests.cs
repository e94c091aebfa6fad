using System.IO.Pipelines;
using System.Text;
using Quorate.Client;
using Quorate.Testing;
using Quorate.WebConsole;

namespace Quorate.Tools.Tests.Plans;

public sealed class ConsoleUndoTests
{
    [Fact]
    public async Task A_plan_advances_only_as_its_page_reads_and_the_next_request_waits_unread()
    {
        await using UndoCluster cluster = await UndoCluster.StartAsync();
        long good = await cluster.PutManyAsync(4, new string('v', 100_000));
        long last = await cluster.PutManyAsync(4);
        string request = $$"""{"revision":{{good}},"until":0}""";
        var page = new Pipe();
        Task stalled = RespondAsync(cluster, "undo/plan", Body(request), page.Writer.AsStream(), isRoot: true);
        ReadResult firstStep = await page.Reader.ReadAtLeastAsync(1000);

        using MemoryStream unread = Body(request);
        Task<string> waiting = CallAsync(cluster, "undo/plan", unread);
        Assert.Equal(4, (await CallAsync(cluster, "undo/plan", Body(request), isRoot: false)).AsSpan().Count("\"update\""));
        long position = unread.Position;
        await cluster.Client.CompactAsync(last);

        page.Reader.AdvanceTo(firstStep.Buffer.End);
        using var reader = new StreamReader(page.Reader.AsStream());
        Task<string> rest = reader.ReadToEndAsync();
        await stalled;
        await page.Writer.CompleteAsync();
        Assert.Equal(0, position);
        Assert.Contains("is compacted", await rest, StringComparison.Ordinal);
        Assert.Contains("is compacted", await waiting, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_plan_skips_a_lock_that_is_held()
    {
        await using UndoCluster cluster = await UndoCluster.StartAsync();
        await cluster.Client.GrantLeaseAsync(TimeSpan.FromHours(1), 1);
        await cluster.Client.PutAsync("lock/1", "", lease: 1);
        Assert.Contains("\"action\":\"skip\",\"reason\":\"it has a lease\"",
            await CallAsync(cluster, "undo/plan", Body("""{"revision":1,"until":0}""")), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_request_with_an_invalid_step_writes_nothing()
    {
        const string Valid = """{"key":"YQ==","action":"create","now":null,"then":{"value":"MQ==","lease":"0","modified":"2"}}""";
        await using UndoCluster cluster = await UndoCluster.StartAsync();
        foreach ((string part, string wrong) in ((string, string)[])
            [("create", "skip"), ("create", "delete"), ("value", "text"), ("MQ==", "?"), ("null", "1"), ("2", new('9', 20))])
        {
            string request = $$"""{"steps":[{{Valid}},{{Valid.Replace("YQ", "Yg").Replace(part, wrong)}}]}""";
            Assert.Contains("\"code\":3", await CallAsync(cluster, "undo/write", Body(request)), StringComparison.Ordinal);
        }

        Assert.Equal("", await cluster.StateAsync());
        await CallAsync(cluster, "undo/write", Body($$"""{"steps":[{{Valid}}]}"""));
        Assert.Equal("a=1", await cluster.StateAsync());
    }

    [Theory]
    [InlineData("""{"file":1}""", "has no file")]
    [InlineData("""{"file":"?"}""", "has no file in base64")]
    [InlineData("""{"file":"ew=="}""", "line 1: the file is empty or ends too early")]
    [InlineData("""{"file":"eyJrZXlzIjpbXX0=","deletes":true}""", "that the file lacks.* refuses a file without keys")]
    public async Task An_import_that_is_invalid_gets_its_reason(string request, string reason)
    {
        await using UndoCluster cluster = await UndoCluster.StartAsync();
        Assert.Matches($"\"code\":3,.*{reason}", await CallAsync(cluster, "import/plan", Body(request)));
    }

    [Fact]
    public async Task The_page_of_limits_has_the_refusals_of_another_member()
    {
        await using EtcdTestCluster members = await EtcdTestCluster.StartAsync(members: 2);
        await using UndoCluster first = new(members.Connect(options => options with { Endpoints = [options.Endpoints[0]] }));
        EtcdClient second = members.Connect(options => options with { Endpoints = [options.Endpoints[1]] });
        await second.SetLimitAsync(LimitKind.Keys, "/", 0);
        await Assert.ThrowsAnyAsync<EtcdException>(() => second.PutAsync("/a", ""));

        // After a linearizable read, the first member knows the client URL that the second has published.
        await first.Client.GetPrefixAsync("/");
        Assert.Contains("\"refusals\":1}],\"notes\":[]", await CallAsync(first, "limits", Body("{}")), StringComparison.Ordinal);
    }

    private static MemoryStream Body(string json) => new(Encoding.UTF8.GetBytes(json));

    private static async Task<string> CallAsync(UndoCluster cluster, string route, Stream input, bool isRoot = true)
    {
        using var output = new MemoryStream();
        await RespondAsync(cluster, route, input, output, isRoot);
        return Encoding.UTF8.GetString(output.ToArray());
    }

    private static Task RespondAsync(UndoCluster cluster, string route, Stream input, Stream output, bool isRoot) =>
        ConsoleRoutes.RespondAsync(new ConsoleCaller(cluster.Client, IsReadOnly: false, () => Task.FromResult(isRoot))
        {
            Group = isRoot ? CallerPrivilegeLevel.Root : CallerPrivilegeLevel.Users,
        }, ConsoleRoutes.Prefix + route, input, output, CancellationToken.None);
}
