using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.Client;
using Quorate.Client.Tests;
using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Proxy.Leases;

namespace Quorate.Proxy.Tests;

public sealed class RenewalsTests
{
    /// <summary>gRPC's client lets this exception through if the member refuses the stream during the write.</summary>
    [Fact]
    public async Task The_proxy_repeats_a_renewal_whose_write_fails_with_an_error_of_the_HTTP_client()
    {
        await using FakeServer member = await FakeServer.StartAsync(new Leases());
        await using var client = new EtcdClient(
            new EtcdClientOptions { Endpoints = [member.Endpoint], Interceptors = [new FirstWriteFails()] });

        LeaseKeepAliveResponse response =
            await new Renewals(client, [], Supervisor.Default, _ => { }).RenewAsync(5, CancellationToken.None);

        Assert.Equal((5, 7), (response.ID, response.TTL));
    }

    private sealed class Leases : Lease.LeaseBase
    {
        public override async Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
            IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context)
        {
            while (await requestStream.MoveNext())
            {
                await responseStream.WriteAsync(new LeaseKeepAliveResponse { ID = requestStream.Current.ID, TTL = 7 });
            }
        }
    }

    private sealed class FirstWriteFails : Interceptor
    {
        private int _streams;

        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            AsyncDuplexStreamingCall<TRequest, TResponse> call = continuation(context);
            return Interlocked.Increment(ref _streams) > 1 ? call : new(new FailingWriter<TRequest>(), call.ResponseStream,
                call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);
        }
    }

    private sealed class FailingWriter<T> : IClientStreamWriter<T>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(T message) => Task.FromException(new HttpRequestException("The request was aborted."));

        public Task CompleteAsync() => Task.CompletedTask;
    }
}
