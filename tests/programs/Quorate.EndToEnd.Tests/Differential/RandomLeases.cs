using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Generates random lease requests. Some etcd releases do not check lease permissions (spec 03 §6.7). When Quorate is compared
/// with such a release and auth is enabled, all lease requests are sent as root.
/// </summary>
internal static class RandomLeases
{
    private static readonly long[] s_seconds = [600, 1000, 9_000_000_000, 9_000_000_001];

    public static Step Next(Random random, State state, GoEtcd go, string? user)
    {
        user = state.IsAuthOn && !go.JudgesLeases ? "root" : user;
        long id = state.Lease(random);
        switch (random.Next(10))
        {
            case < 4:
                return Step.Of(user, new LeaseGrantRequest { ID = id, TTL = Seconds(random, state) },
                    (side, request, options) => side.Calls.Leases.LeaseGrantAsync(request, options));
            case < 6:
                return Step.Of(user, new LeaseRevokeRequest { ID = id },
                    (side, request, options) => side.Calls.Leases.LeaseRevokeAsync(request, options));
            case < 8:
                bool withKeys = random.Next(2) == 0;
                return new Step($"{user}: time to live of {id}", async side =>
                {
                    LeaseTimeToLiveResponse response = await side.Calls.Leases.LeaseTimeToLiveAsync(
                        new LeaseTimeToLiveRequest { ID = id, Keys = withKeys }, side.As(user));
                    return $"{response.Header.Revision} {response.ID} {Math.Sign(response.TTL)} {response.GrantedTTL} "
                        + string.Join(' ', response.Keys.Select(key => key.ToBase64()).Order());
                });
            case 8:
                return new Step($"{user}: leases", async side =>
                {
                    LeaseLeasesResponse response = await side.Calls.Leases.LeaseLeasesAsync(new LeaseLeasesRequest(),
                        side.As(user));
                    return $"{response.Header.Revision} {string.Join(' ', response.Leases.Select(lease => lease.ID).Order())}";
                });
            default:
                return KeepAlive(user, [id, state.Lease(random), 0]);
        }
    }

    private static long Seconds(Random random, State state) =>
        state.LeasesExpire && random.Next(3) == 0 ? 1 : s_seconds[random.Next(4) == 0 ? random.Next(4) : 0];

    public static Step KeepAlive(string? user, long[] ids) => new($"{user}: keep alive {string.Join(' ', ids)}", async side =>
    {
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream =
            side.Calls.Leases.LeaseKeepAlive(side.As(user));
        string responses = "";
        foreach (long id in ids)
        {
            await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
            Assert.True(await stream.ResponseStream.MoveNext(CancellationToken.None));
            responses += Answers.Text(stream.ResponseStream.Current) + " ";
        }

        await stream.RequestStream.CompleteAsync();
        return responses + (await stream.ResponseStream.MoveNext(CancellationToken.None) ? "continues" : "ends");
    });
}
