using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.Client;
using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Proxy.Leases;

namespace Quorate.Proxy.Tests;

public sealed class RenewalStreamTests
{
    /// <summary>gRPC's client lets this exception through if the member refuses the stream during the write.</summary>
    [Fact]
    public async Task The_proxy_repeats_a_renewal_whose_write_fails_with_an_error_of_the_HTTP_client()
    {
        await using FakeServer member = await FakeServer.StartAsync(new FakeLeases());
        await using var client = new EtcdClient(
            Patient.Options with { Endpoints = [member.Endpoint], Interceptors = [new FirstWriteFails()] });

        LeaseKeepAliveResponse response =
            await new RenewalStream(client, [], Supervisor.Default, _ => { }).RenewAsync(5, CancellationToken.None);

        Assert.Equal((5, 7), (response.ID, response.TTL));
    }

    [Fact]
    public async Task A_renewal_after_a_revocation_does_not_get_the_response_to_an_earlier_one()
    {
        var leases = new RevokedLease();
        await using FakeServer member = await FakeServer.StartAsync(leases);
        await using EtcdClient client = Patient.Client(member.Endpoint);
        var renewals = new RenewalStream(client, [], Supervisor.Default, _ => { });
        Task<LeaseKeepAliveResponse> before = renewals.RenewAsync(5, CancellationToken.None);
        await leases.Revoked.Task;

        Task<LeaseKeepAliveResponse> after = renewals.RenewAsync(5, CancellationToken.None);
        leases.MayRespond.SetResult();

        await before;
        Assert.Equal(0, (await after).TTL);
    }

    [Fact]
    public async Task Many_renewals_of_one_lease_put_only_one_request_before_that_of_a_neighbour()
    {
        var leases = new SilentLease(5);
        await using FakeServer member = await FakeServer.StartAsync(leases);
        await using EtcdClient client = Patient.Client(member.Endpoint);
        var renewals = new RenewalStream(client, [], Supervisor.Default, _ => { });
        using var stop = new CancellationTokenSource();
        Task crowd = Task.WhenAll(Enumerable.Range(0, 100).Select(_ => renewals.RenewAsync(5, stop.Token)));

        Assert.InRange((await renewals.RenewAsync(6, CancellationToken.None)).TTL, 0, 1);

        await stop.CancelAsync();
        await crowd.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }

    [Fact]
    public async Task A_silent_stream_is_ended_although_its_client_gave_up_earlier()
    {
        await using FakeServer member = await FakeServer.StartAsync(new SilentLease(5));
        await using EtcdClient client = Patient.Client(member.Endpoint);
        var ended = new TaskCompletionSource();
        var renewals = new RenewalStream(client, [], Supervisor.Default, _ => ended.TrySetResult());
        using var stop = new CancellationTokenSource();
        Task renewal = renewals.RenewAsync(5, stop.Token);

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => renewal);
        await ended.Task.WaitAsync(TimeSpan.FromSeconds(50), TestContext.Current.CancellationToken);
    }

    [Theory]
    [InlineData(StatusCode.Unavailable, "etcdserver: no leader")]
    [InlineData(StatusCode.Unknown, "not a primary lessor")]
    public async Task The_proxy_repeats_a_renewal_when_its_member_loses_the_leader(StatusCode code, string text)
    {
        await using FakeServer member = await FakeServer.StartAsync(new FakeLeases(new RpcException(new Status(code, text))));
        await using EtcdClient client = Patient.Client(member.Endpoint);

        Assert.Equal(7, (await new RenewalStream(client, [], Supervisor.Default, _ => { })
            .RenewAsync(5, CancellationToken.None)).TTL);
    }

    /// <summary>A member at which the lease is revoked while the response to its first renewal is on its way.</summary>
    private sealed class RevokedLease : Lease.LeaseBase
    {
        public TaskCompletionSource Revoked { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource MayRespond { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override async Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
            IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context)
        {
            while (await requestStream.MoveNext())
            {
                long ttl = Revoked.TrySetResult() ? 7 : 0;
                await MayRespond.Task;
                await responseStream.WriteAsync(new LeaseKeepAliveResponse { ID = requestStream.Current.ID, TTL = ttl });
            }
        }
    }

    /// <summary>Never confirms one lease. Others get the number of its requests on their stream as their TTL.</summary>
    private sealed class SilentLease(long silent) : Lease.LeaseBase
    {
        public override async Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
            IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context)
        {
            for (int earlier = 0; await requestStream.MoveNext(); earlier++)
            {
                if (requestStream.Current.ID != silent)
                {
                    await responseStream.WriteAsync(new LeaseKeepAliveResponse { ID = requestStream.Current.ID, TTL = earlier });
                }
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
