using System.Buffers.Binary;
using System.Diagnostics.Tracing;
using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

/// <summary>
/// The proxy must not read a member's large response into an array from ArrayPool.Shared, because pooled arrays do not count
/// towards the proxy's memory limit.
/// </summary>
public sealed class LargeMessageParserTests
{
    private const int Size = 5_000_000;

    private static readonly RangeResponse s_response = new()
    {
        Kvs = { new KeyValue { Value = ByteString.CopyFromUtf8(new string('v', Size)) } },
    };

    [Fact]
    public async Task The_gRPC_proxy_receives_a_large_response_intact_without_renting_a_large_array_from_the_ArrayPool()
    {
        using var rentals = new Rentals();

        Assert.Equal(s_response, await ReceiveAsync(maxSize: int.MaxValue));
        Assert.InRange(rentals.Largest, 1, Size - 1);
    }

    [Fact]
    public async Task The_gRPC_proxy_rejects_a_members_response_that_exceeds_the_maximum_receive_size()
    {
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => ReceiveAsync(maxSize: Size));

        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
    }

    private static async Task<RangeResponse> ReceiveAsync(int maxSize)
    {
        using var channel = GrpcChannel.ForAddress("http://127.0.0.1",
            new GrpcChannelOptions
            {
                HttpHandler = new ResponseBudgetHandler(new Member(), maxSize),
                MaxReceiveMessageSize = maxSize,
            });
        using ResponseMemory memory = ResponseMemory.Current = new ResponseMemory(new Accounts(32 << 20).Create(), default);
        return await new KV.KVClient(channel.Intercept(new LargeMessageParser())).RangeAsync(new RangeRequest());
    }

    private sealed class Member : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            byte[] body = [0, 0, 0, 0, 0, .. s_response.ToByteArray()];
            BinaryPrimitives.WriteInt32BigEndian(body.AsSpan(1), body.Length - 5);
            var response = new HttpResponseMessage { Version = HttpVersion.Version20, Content = new ByteArrayContent(body) };
            response.Content.Headers.ContentType = new("application/grpc");
            response.TrailingHeaders.Add("grpc-status", "0");
            return Task.FromResult(response);
        }
    }

    private sealed class Rentals : EventListener
    {
        /// <summary>The size in bytes of the largest array that this process has rented from an ArrayPool.</summary>
        public int Largest { get; private set; }

        protected override void OnEventSourceCreated(EventSource eventSource)
        {
            if (eventSource.Name == "System.Buffers.ArrayPoolEventSource")
            {
                EnableEvents(eventSource, EventLevel.Verbose);
            }
        }

        protected override void OnEventWritten(EventWrittenEventArgs eventData)
        {
            if (eventData is { EventName: "BufferRented", Payload: [_, int size, ..] } && size > Largest)
            {
                Largest = size;
            }
        }
    }
}
