using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Tests objects that one task ends while others still use them.</summary>
public sealed class SharedObjectTests : MemberTests
{
    [Fact]
    public async Task Disposing_a_client_ends_all_calls_that_wait_for_its_login()
    {
        var login = new SilentLogin();
        await using FakeServer server = await FakeServer.StartAsync(login);
        var client = new EtcdClient(Etcd.Options with { Endpoints = [server.Endpoint], User = "user" });
        Task first = client.GetAsync("a"), second = client.GetAsync("b");
        await login.Started.Task;
        await client.DisposeAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => first);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => second.WaitAsync(TimeSpan.FromSeconds(30)));
    }

    [Fact]
    public async Task Abandoning_a_session_again_does_not_stop_the_renewals_of_its_successor()
    {
        EtcdSession first = await Etcd.OpenSessionAsync();
        first.Abandon();
        await using EtcdSession second = await Etcd.ResumeSessionAsync(first.LeaseId);
        first.Abandon();
        Assert.NotEqual(TimeSpan.MaxValue, Etcd.Connection.Leases.UntilRenewal);
    }

    [Fact]
    public async Task A_task_that_outlives_its_transaction_cannot_write()
    {
        EtcdWork late = await Etcd.TransactAsync(work => Task.FromResult(work));
        Assert.Throws<InvalidOperationException>(() => late.Put("k", "v"));
        Assert.Throws<InvalidOperationException>(() => late.Delete("k"));
        Assert.Throws<InvalidOperationException>(() => late.Require(Condition.Exists("k")));
    }

    private sealed class SilentLogin : Protocol.Auth.AuthBase
    {
        public TaskCompletionSource Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override async Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context)
        {
            Started.TrySetResult();
            await Task.Delay(Timeout.Infinite, context.CancellationToken);
            return new AuthenticateResponse();
        }
    }
}
