using System.Text;
using Quorate.Protocol;

namespace Quorate.Tools.Tests;

/// <summary>etcdctl sends what the user has typed as a whole, or sends nothing.</summary>
[Collection("console")]
public sealed class TypedInputTests : IAsyncLifetime
{
    private readonly FakeEtcd _etcd = new();
    private FakeServer _server = null!;

    public async ValueTask InitializeAsync() =>
        _server = await FakeServer.StartAsync(new FakeEtcd.Keys(_etcd), new FakeEtcd.Users(_etcd));

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData("del /people/森\u3000花子", "del|/people/森\u3000花子|")]
    [InlineData("put tea 1\u202f250\u00a0EUR", "put|tea|1\u202f250\u00a0EUR")]
    [InlineData("put\tk\f\u0085a\vb\r", "put|k|\u0085a\vb")]
    [InlineData("\u3000put k v\u00a0", "put|k|v")]
    [InlineData("""put "a \"b\"" '{"c": "\n"}'""", """put|a "b"|{"c": "\n"}""")]
    [InlineData("put k v # don't use --lease=zz", "put|k|v")]
    [InlineData("put #k #fff #white", "put|#k|#fff")]
    [InlineData("put --lease 0 k #", "put|k|#")]
    [InlineData("# a remark\ndel k # it is old", "del|k|")]
    [InlineData("del #a '#z' --range", "del|#a|#z")]
    [InlineData("del ! \"#\" --range", "del|!|#")]
    public async Task A_request_keeps_its_words_whole(string line, string expected)
    {
        Assert.Equal(0, (await RunAsync("txn", $"\n{line}\n\n\n")).Code);
        RequestOp sent = Assert.Single(Assert.Single(_etcd.Transactions).Success);
        Assert.Equal(expected, sent.RequestPut is { } put ? $"put|{put.Key.ToStringUtf8()}|{put.Value.ToStringUtf8()}"
            : $"del|{sent.RequestDeleteRange.Key.ToStringUtf8()}|{sent.RequestDeleteRange.RangeEnd.ToStringUtf8()}");
    }

    [Theory]
    [InlineData("value(\"k\")\t=\t\"2\"\n\n\n\n")]
    [InlineData("value(\"k\")\u00a0=\u3000\"2\"\n\n\n\n")]
    [InlineData("# before\nvalue(\"k\") = \"2\" # beside\n\n\n\n\r\n \n# after")]
    public async Task A_comparison_may_have_any_white_space_and_comments(string input)
    {
        Assert.Equal(0, (await RunAsync("txn", input)).Code);
        Assert.Equal("2", Assert.Single(Assert.Single(_etcd.Transactions).Compare).Value.ToStringUtf8());
    }

    [Theory]
    [InlineData("\nput /config \"{\"a\": 1}\"\n\n\n", "text follows a closing quotation mark")]
    [InlineData("\ndel \"/app\"/tmp\n\n\n", "text follows a closing quotation mark")]
    [InlineData("\nput '/app'/k\n\n\n", "text follows a closing quotation mark")]
    [InlineData("\nput k # v\n\n\n", "put takes at most two arguments")]
    [InlineData("\ndel k #obsolete\n\n\n", "put a space after the #")]
    [InlineData("\nget a b c\n\n\n", "get takes at most two arguments")]
    [InlineData("\nput k 'tis\n\n\n", "a quotation mark is not closed")]
    [InlineData("\nput k \"a\\\"\n\n\n", "a quotation mark is not closed")]
    [InlineData("mod(\"a\") = \"0\" && mod(\"b\") = \"0\"\n\nput a 1\n\n\n", "text follows the value")]
    [InlineData("\nput a 1\n\n\n\nput b 2\n\n\n", "the input continues: put b 2")]
    [InlineData("\n\n\nput a 1", "the input continues: put a 1")]
    public async Task Input_whose_rest_would_be_dropped_is_refused(string input, string reason)
    {
        (int code, string output, string error) = await RunAsync("txn", input);
        Assert.Contains(reason, error);
        Assert.Equal((3, "", 0), (code, output, _etcd.Transactions.Count));
    }

    [Theory]
    [InlineData("put k hello world")]
    [InlineData("get a b c")]
    [InlineData("watch a b c")]
    [InlineData("role grant-permission r read /a /m /z")]
    [InlineData("role revoke-permission r /a /m /z")]
    public async Task A_surplus_argument_is_refused(string line)
    {
        (int code, string output, string error) = await RunAsync(line, "");
        Assert.Contains("one argument too many", error);
        Assert.Equal((128, ""), (code, output));
    }

    [Fact]
    public async Task An_interactive_transaction_is_sent_without_reading_beyond_its_third_empty_line()
    {
        using var input = new MemoryStream(Encoding.UTF8.GetBytes("\n\n\nnot typed yet"));
        (int code, _, _) = await InProcessEtcdctl.RunAsync([$"--endpoints={_server.Endpoint}", "txn", "-i"], input);
        Assert.Equal((0, 3, 1), (code, input.Position, _etcd.Transactions.Count));
    }

    [Theory]
    [InlineData("add", "my kettle\u00a0sings\n", "my kettle\u00a0sings")]
    [InlineData("passwd", "my kettle  sings", "my kettle  sings")]
    [InlineData("add", "secret \r\n", "secret")]
    public async Task A_password_is_the_whole_line(string command, string input, string expected)
    {
        Assert.Equal(0, (await RunAsync($"user {command} ann --interactive=false", input)).Code);
        Assert.Equal([expected], _etcd.Passwords);
    }

    private Task<(int Code, string Output, string Error)> RunAsync(string line, string input) =>
        InProcessEtcdctl.RunAsync([$"--endpoints={_server.Endpoint}", .. line.Split(' ')], input);
}
