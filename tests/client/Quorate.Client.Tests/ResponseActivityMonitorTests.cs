using System.IO.Pipelines;
using System.Net;
using System.Net.Http.Headers;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

public sealed class ResponseActivityMonitorTests
{
    [Fact]
    public async Task A_call_hears_each_part_of_an_unfinished_message()
    {
        var body = new Pipe();
        using GrpcChannel channel =
            GrpcChannel.ForAddress("http://localhost", new() { HttpHandler = new ResponseActivityMonitor(new Responder(body)) });
        int reads = 0;
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call =
            ResponseActivityMonitor.Observe(() => new Watch.WatchClient(channel).Watch(), () => Interlocked.Increment(ref reads));
        Task message = call.ResponseStream.MoveNext();

        // The first part is the prefix of a message with 100 bytes.
        for (int part = 1; part <= 10; part++)
        {
            await body.Writer.WriteAsync(new byte[] { 0, 0, 0, 0, 100 });
            await Eventually.HoldsAsync(() => Volatile.Read(ref reads) > part);
        }

        Assert.False(message.IsCompleted);
    }

    private sealed class Responder(Pipe body) : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            var content = new StreamContent(body.Reader.AsStream());
            content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
            return Task.FromResult(new HttpResponseMessage { Version = HttpVersion.Version20, Content = content });
        }
    }
}
