using System.Text;
using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.Etcdctl.Commands;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class ListCommandTests : IAsyncLifetime
{
    private EtcdTestCluster _cluster = null!;
    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync();
        _client = _cluster.Connect(options => options with { CallTimeout = TimeSpan.FromMinutes(1) });
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    [Theory]
    [InlineData("ls", "/a /a/ /ab/ x::y::z")]
    [InlineData("ls /a/", "/a/ /a/b /a/b/ /a/c/")]
    [InlineData("ls /a", "/a/ /a/b /a/b/ /a/c/")]
    [InlineData("ls /ab/1", "")]
    [InlineData("ls x --separator=::", "x::y::")]
    [InlineData("ls x:: --separator=::", "x::y::")]
    [InlineData("ls /a/ --rev=1", "")]
    [InlineData("ls /none/", "")]
    public async Task One_level_is_listed(string command, string expected)
    {
        await PutAsync(["/a", "/a/", "/a/b", "/a/b/1", "/a/b/2", "/a/c/d/e", "/ab/1", "x::y::z"]);
        Assert.Equal(expected, (await RunAsync(command)).TrimEnd('\n').Replace('\n', ' '));
    }

    [Fact]
    public async Task Each_format_tells_folders_from_keys()
    {
        await PutAsync(["a/1", "b\u001b"]);
        Assert.EndsWith("""
            "entries":[{"key":"YS8=","folder":true},{"key":"Yhs=","create_revision":2,"mod_revision":2,"version":1}]}

            """, await RunAsync("ls -w json"));
        Assert.Contains("\"Folder\" : \"a/\"\n\"Key\" : \"b\\x1b\"\n", await RunAsync("ls -w fields"));
        Assert.Matches(@"a/ +\W folder [^\n]*\n\W +""b\\x1b"" \W +key \W +2 \W +1 ", await RunAsync("ls -w table"));
        Assert.Equal("\\x61\\x2f\n\\x62\\x1b\n", await RunAsync("ls --hex"));
        string encoded = (await InProcessEtcdctl.RunAsync(Words("ls -w protobuf"), asHex: true)).Output;
        Assert.Equal([0, 1], RangeResponse.Parser.ParseFrom(Convert.FromHexString(encoded)).Kvs.Select(entry => entry.Version));
    }

    [Theory]
    [InlineData("ls a b", "at most one folder")]
    [InlineData("ls --separator=", "must not be empty")]
    [InlineData("ls --rev=99", "future revision")]
    public async Task Bad_arguments_are_refused(string command, string reason)
    {
        (int code, string output, string error) = await InProcessEtcdctl.RunAsync(Words(command));
        Assert.NotEqual(0, code);
        Assert.Equal("", output);
        Assert.Contains(reason, error);
    }

    [Fact]
    public async Task A_large_folder_costs_one_call_and_writes_during_the_listing_are_not_seen()
    {
        await PutAsync(Enumerable.Range(0, 3000).Select(number => $"/{number % 3}/{number}"));
        int calls = 0;
        List<string> listed = await ListAsync("/", "/", async _ => await _client.PutAsync($"/later{++calls}", ""));
        Assert.Equal(["/0/", "/1/", "/2/"], listed);
        Assert.Equal(4, calls);
    }

    /// <summary>Go etcd visits each key that it counts. Requests up to the end of the prefix would count 9 million.</summary>
    [Fact]
    public async Task Many_folders_are_listed_without_counting_all_later_keys_for_each()
    {
        await PutAsync(Enumerable.Range(0, 42_000).Select(number => $"/{number / 100:D3}/{number}"));
        (int calls, long counted) = (0, 0);
        List<string> listed = await ListAsync("/", "/", page =>
        {
            (calls, counted) = (calls + 1, counted + page.Count);
            return Task.CompletedTask;
        });
        Assert.Equal(420, listed.Count);
        Assert.InRange(calls, 420, 440);
        Assert.InRange(counted, 0, 3_000_000);
    }

    [Fact]
    public async Task Random_keys_are_grouped_as_by_a_model_that_reads_them_all()
    {
        var random = new Random(1);
        string[] keys = [.. Enumerable.Range(0, 60_000)
            .Select(_ => new string(random.GetItems("\0/aa\u00ff\u00ff".AsSpan(), random.Next(1, 14))))
            .Distinct().Order(StringComparer.Ordinal)];
        await PutAsync(keys);
        foreach (string prefix in (string[])["", "/", "a", "\u00ff", "a\u00ff"])
        {
            foreach (string separator in (string[])["/", "\u00ff", "a/", "//"])
            {
                string folder = $"^{prefix}(?>(?:{separator})*).*?{separator}";
                IEnumerable<string> expected = keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal))
                    .Select(key => System.Text.RegularExpressions.Regex.Match(key, folder) is { Success: true } found
                        ? found.Value : key);
                Assert.Equal(expected.Distinct(), await ListAsync(prefix, separator, _ => Task.CompletedTask));
            }
        }
    }

    private static ByteString Bytes(string text) => ByteString.CopyFrom(text, Encoding.Latin1);

    private async Task<List<string>> ListAsync(string prefix, string separator, Func<RangeResponse, Task> afterCall)
    {
        const int MaxCalls = 1000;
        var live = new LivePrefixClient(_client, Bytes(prefix));
        var reader = new FolderReader(async request =>
        {
            RangeResponse response = await live.ReadPageAsync(request, default);
            await afterCall(response);
            return response;
        }, Bytes(prefix), Bytes(separator));
        return await reader.ReadAsync(0).Take(MaxCalls).SelectMany(page => page)
            .Select(entry => entry.Key.ToString(Encoding.Latin1)).ToListAsync();
    }

    private Task PutAsync(IEnumerable<string> keys) =>
        new PlanWriter(new LivePrefixClient(_client, ByteString.Empty), null, _ => { })
            .WriteAsync(keys.Select(key => new PlanStep(PlanAction.Create, null, new KeyValue { Key = Bytes(key) }))
                .ToAsyncEnumerable(), default);

    private string[] Words(string command) => [$"--endpoints={_client.Options.Endpoints[0]}", .. command.Split(' ')];

    private async Task<string> RunAsync(string command)
    {
        (int code, string output, string error) = await InProcessEtcdctl.RunAsync(Words(command));
        Assert.True(code == 0, error);
        return output;
    }
}
