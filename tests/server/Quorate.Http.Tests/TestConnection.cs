using System.Buffers.Binary;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;
using Quorate.Http.Listening;

namespace Quorate.Http.Tests;

/// <summary>
/// An in-memory connection to an HTTP/2 server. /length returns the length of the request body, /cookie returns the cookie
/// header, /silent never responds, /bug and /lost throw, and any other path returns "hello".
/// </summary>
internal sealed class TestConnection : IAsyncDisposable
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(60);

    private readonly Pipe _toServer = new(new PipeOptions(pauseWriterThreshold: 0));
    private readonly Pipe _toClient;
    private readonly Task _running;

    /// <param name="unreadLimit">
    /// The server's writes block once the client has left this many bytes unread; 0 for no limit.
    /// </param>
    public TestConnection(Func<RequestHead, GrpcMethod?>? find = null, Http2Limits? limits = null, Accounts? accounts = null,
        int unreadLimit = 0, ConnectionLimit? connectionLimit = null)
    {
        _toClient = new Pipe(new PipeOptions(pauseWriterThreshold: unreadLimit, resumeWriterThreshold: unreadLimit));
        var context = new DefaultConnectionContext("test", new Duplex(_toServer.Reader, _toClient.Writer),
            new Duplex(_toClient.Reader, _toServer.Writer));
        context.Features.Set(connectionLimit);
        context.ConnectionClosed.Register(_toServer.Reader.CancelPendingRead);
        Server = new Http2Server(AnswerAsync, find ?? (_ => null),
            limits ?? new Http2Limits { MaxStreams = 100 }, new AccountFinder(accounts ?? new Accounts()));
        _running = RunAsync(context);
    }

    public Http2Server Server { get; }

    /// <summary>Completes when the server has ended the connection.</summary>
    public Task Ended => _running.WaitAsync(s_timeout);

    public async Task SendAsync(byte[] bytes) => await _toServer.Writer.WriteAsync(bytes);

    /// <summary>Closes only the client's sending side.</summary>
    public ValueTask EndSendingAsync() => _toServer.Writer.CompleteAsync();

    /// <summary>Returns the next frame; null if the server has closed the connection.</summary>
    public async Task<(FrameType Type, byte Flags, uint Stream, byte[] Payload)?> ReceiveAsync()
    {
        const int HeadLength = 9;
        using var timeout = new CancellationTokenSource(s_timeout);
        byte[]? head = await ReadAsync(HeadLength, timeout.Token);
        if (head is null)
        {
            return null;
        }

        byte[] payload = (await ReadAsync((head[0] << 16) | (head[1] << 8) | head[2], timeout.Token))!;
        return ((FrameType)head[3], head[4], BinaryPrimitives.ReadUInt32BigEndian(head.AsSpan(5)), payload);
    }

    public async ValueTask DisposeAsync()
    {
        await _toServer.Writer.CompleteAsync();
        await _toClient.Reader.CompleteAsync();
        await _running.WaitAsync(s_timeout);
    }

    private async Task RunAsync(ConnectionContext context)
    {
        await Server.RunAsync(context);
        await _toClient.Writer.CompleteAsync();
    }

    private async Task<byte[]?> ReadAsync(int count, CancellationToken cancellation)
    {
        if (count == 0)
        {
            return [];
        }

        ReadResult read = await _toClient.Reader.ReadAtLeastAsync(count, cancellation);
        if (read.Buffer.Length < count)
        {
            return null;
        }

        byte[] bytes = new byte[count];
        System.Buffers.BuffersExtensions.CopyTo(read.Buffer.Slice(0, count), bytes);
        _toClient.Reader.AdvanceTo(read.Buffer.GetPosition(count));
        return bytes;
    }

    private static async Task AnswerAsync(HttpContext http)
    {
        switch (http.Request.Path.Value)
        {
            case "/silent":
                await Task.Delay(Timeout.Infinite, http.RequestAborted);
                break;
            case "/bug":
                throw new InvalidOperationException("a bug");
            case "/lost":
                throw new IOException("the client has gone");
            case "/length":
                var body = new MemoryStream();
                await http.Request.Body.CopyToAsync(body, http.RequestAborted);
                await http.Response.WriteAsync($"{body.Length}");
                break;
            case "/cookie":
                await http.Response.WriteAsync(http.Request.Headers.Cookie.ToString().Replace(' ', '_'));
                break;
            default:
                http.Response.ContentLength = 5;
                http.Response.Headers.Connection = "close";
                await http.Response.WriteAsync("hello");
                break;
        }
    }

    private sealed class Duplex(PipeReader input, PipeWriter output) : IDuplexPipe
    {
        public PipeReader Input => input;

        public PipeWriter Output => output;
    }
}
