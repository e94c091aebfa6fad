using System.IO.Pipelines;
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
    [InlineData("put k v \"\"", "put|k|v")]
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
    [InlineData("put k  v")]
    [InlineData("put k v  w")]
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
    public async Task An_empty_surplus_argument_is_accepted()
    {
        Assert.Equal((0, "OK\n", ""), await InProcessEtcdctl.RunAsync([$"--endpoints={_server.Endpoint}", "put", "k", "v", ""]));
        Assert.Equal("v", Assert.Single(_etcd.Puts).Value.ToStringUtf8());
    }

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16LE")]
    [InlineData("utf-16BE")]
    public async Task A_file_with_a_byte_order_mark_gives_the_same_transaction_and_password(string name)
    {
        var encoding = Encoding.GetEncoding(name);
        async Task SendAsync(string line, string text) =>
            Assert.Equal(0, (await RunAsync(line, new MemoryStream(encoding.GetBytes($"\ufeff{text}")))).Code);

        await SendAsync("txn", "mod(\"a\") = \"0\"\r\n\r\nput city Zürich上\r\n\r\n\r\n");
        await SendAsync("user add ann --interactive=false", "grün\r\n");
        await SendAsync("user add bob", "grün\r\n\ufeffgrün\r\n");

        TxnRequest sent = Assert.Single(_etcd.Transactions);
        Assert.Equal(("a", "Zürich上"),
            (Assert.Single(sent.Compare).Key.ToStringUtf8(), Assert.Single(sent.Success).RequestPut.Value.ToStringUtf8()));
        Assert.Equal(["grün", "grün"], _etcd.Passwords);
    }

    [Fact]
    public async Task A_value_keeps_bytes_that_look_like_a_byte_order_mark()
    {
        byte[] value = [0xff, 0xfe, 0xef, 0xbb, 0xbf, 0xfc];
        await RunAsync("put k", new MemoryStream(value));
        await RunAsync("txn", new MemoryStream([.. "\nput k "u8, .. value, .. "\n\n\n"u8]));

        Assert.Equal(value, Assert.Single(_etcd.Puts).Value.ToByteArray());
        Assert.Equal(value, Assert.Single(Assert.Single(_etcd.Transactions).Success).RequestPut.Value.ToByteArray());
    }

    [Fact]
    public async Task A_transaction_whose_input_stays_open_is_not_sent_and_ends_with_the_timeout()
    {
        var pipe = new Pipe();
        await pipe.Writer.WriteAsync("\nput k v\n\n\n"u8.ToArray());

        (int code, _, string error) =
            await RunAsync("txn --command-timeout=10ms", pipe.Reader.AsStream()).WaitAsync(TimeSpan.FromMinutes(1));
        await pipe.Writer.CompleteAsync();

        Assert.Equal((3, 0), (code, _etcd.Transactions.Count));
        Assert.Matches("nothing was sent.*--interactive", error);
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

    private Task<(int Code, string Output, string Error)> RunAsync(string line, Stream input) =>
        InProcessEtcdctl.RunAsync([$"--endpoints={_server.Endpoint}", .. line.Split(' ')], input);
}
