using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;
using Quorate.Http.Http2;

namespace Quorate.Http.Tests;

/// <summary>When a member that serves no clients refuses an HTTP/2 connection.</summary>
public sealed class Http2RefusalTests
{
    /// <summary>The preface, and SETTINGS with one entry.</summary>
    private static readonly byte[] s_opening =
        [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0];

    private readonly Pipe _requests = new(), _responses = new();
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task A_request_gets_SETTINGS_and_then_a_GOAWAY_that_refuses_it()
    {
        Task refusing = await BeginAsync();

        await _requests.Writer.WriteAsync(new byte[] { 0, 0, 1, 1, 4, 0, 0, 0, 1, 0x83 });

        ReadResult refusal = await _responses.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Equal("000000040000000000" + "0000080700000000000000000000000007", Convert.ToHexString(refusal.Buffer.ToArray()));
        await _requests.Writer.CompleteAsync();
        await refusing;
    }

    [Fact]
    public async Task A_client_that_waits_for_SETTINGS_gets_no_frame_so_that_it_never_counts_the_connection_as_ready()
    {
        Task refusing = await BeginAsync();

        _time.Advance(Http2Refusal.RequestWait);

        await refusing.WaitAsync(TimeSpan.FromMinutes(1));
        Assert.False(_responses.Reader.TryRead(out _));
    }

    private async Task<Task> BeginAsync()
    {
        await _requests.Writer.WriteAsync(s_opening);
        var connection = new DefaultConnectionContext { Transport = new Duplex(_requests.Reader, _responses.Writer) };
        Task refusing = Http2Refusal.SendAsync(connection, _time);
        Assert.False(_responses.Reader.TryRead(out _));
        return refusing;
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
