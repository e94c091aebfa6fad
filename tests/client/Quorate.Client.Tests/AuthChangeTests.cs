using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>
/// Tests the client's retries after AuthOldRevision. A member returns this error for a write if the auth revision has changed
/// between accepting and applying the write (spec 03 §6.5).
/// </summary>
public sealed class AuthChangeTests
{
    [Fact]
    public async Task A_client_without_credentials_retries_a_write_after_an_AuthOldRevision_error()
    {
        var keys = new Keys(refusals: 10);
        await using FakeServer server = await FakeServer.StartAsync(keys);
        await using var client = new EtcdClient(Patient.Options with { Endpoints = [server.Endpoint], CallTimeout = null });

        await client.PutAsync("k", "v");

        Assert.Equal(11, keys.Calls);
    }

    /// <summary>The client does not retry at all if the application supplied the auth token.</summary>
    [Theory]
    [InlineData(null, false, 51)]
    [InlineData("an old web token", false, 1)]
    [InlineData(null, true, 1)]
    public async Task A_client_limits_how_often_it_retries_a_write_that_fails_with_AuthOldRevision(
        string? token, bool forwardsTokens, int attempts)
    {
        var keys = new Keys(refusals: int.MaxValue);
        await using FakeServer server = await FakeServer.StartAsync(keys);
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [server.Endpoint],
            CallTimeout = null,
            Token = token,
            ForwardsTokens = forwardsTokens,
        });

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));

        Assert.Equal((EtcdErrorKind.AuthOldRevision, attempts), (error.Kind, keys.Calls));
    }

    private sealed class Keys(int refusals) : KV.KVBase
    {
        public int Calls { get; private set; }

        public override Task<PutResponse> Put(PutRequest request, ServerCallContext context) => Calls++ < refusals
            ? throw new RpcException(new Status(StatusCode.InvalidArgument, EtcdErrors.AuthOldRevision.Message))
            : Task.FromResult(new PutResponse { Header = new ResponseHeader { Revision = 2 } });
    }
}
