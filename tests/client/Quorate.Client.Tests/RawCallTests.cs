using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;
using Status = Grpc.Core.Status;

namespace Quorate.Client.Tests;

/// <summary>The function of <c>CallAsync</c> runs once, whatever happens to its request.</summary>
public sealed class RawCallTests
{
    private readonly Queue<string> _queue = new(["first", "second"]);

    [Fact]
    public async Task A_refused_call_takes_one_item_and_names_it()
    {
        await using FakeServer server = await FakeServer.StartAsync(new Keys(StatusCode.PermissionDenied, "no"));
        await using EtcdClient client = Patient.Client(server.Endpoint);

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.CallAsync(PutNext, isRead: false));

        Assert.StartsWith("Put \"first\" at ", error.Message);
        Assert.Equal(["second"], _queue);
    }

    [Fact]
    [NotUnderWine]
    public async Task A_traced_call_without_a_connection_takes_one_item_and_names_it()
    {
        using var traces = new ActivityListener { ShouldListenTo = source => source.Name == ClientTelemetry.Name };
        ActivitySource.AddActivityListener(traces);
        await using var client = new EtcdClient("unix:/nowhere/at/all");

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.CallAsync(PutNext, isRead: false));

        Assert.StartsWith("Put \"first\" failed: no member can be reached", error.Message);
        Assert.Equal(["second"], _queue);
    }

    [Fact]
    public async Task A_second_attempt_sends_the_same_request_with_the_headers_of_both_the_client_and_the_function()
    {
        var keys = new Keys(StatusCode.Unavailable, EtcdErrors.TimedOut.Message);
        await using FakeServer server = await FakeServer.StartAsync(keys);
        await using var client = new EtcdClient(
            Patient.Options with { Endpoints = [server.Endpoint], Token = "t", Namespace = "n/" });
        AsyncUnaryCall<PutResponse>? call = null;

        await client.CallAsync((calls, options) => call = PutNext(calls, options.WithHeaders(new Metadata { { "own", "o" } })),
            isRead: true);

        Assert.Equal(["n/first t o", "n/first t o"], keys.Received);
        Assert.Equal(["second"], _queue);
        Assert.Equal((StatusCode.OK, "2"), (call!.GetStatus().StatusCode, call.GetTrailers().GetValue("attempt")));
    }

    private AsyncUnaryCall<PutResponse> PutNext(CallInvoker calls, CallOptions options) =>
        new KV.KVClient(calls).PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8(_queue.Dequeue()) }, options);

    /// <summary>Refuses the first put.</summary>
    private sealed class Keys(StatusCode code, string text) : KV.KVBase
    {
        public ConcurrentQueue<string> Received { get; } = [];

        public override Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            Metadata headers = context.RequestHeaders;
            Received.Enqueue($"{request.Key.ToStringUtf8()} {headers.GetValue("token")} {headers.GetValue("own")}");
            if (Received.Count == 1)
            {
                throw new RpcException(new Status(code, text));
            }

            context.ResponseTrailers.Add("attempt", $"{Received.Count}");
            return Task.FromResult(new PutResponse());
        }
    }
}
