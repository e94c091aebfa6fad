using Google.Protobuf;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;

namespace Quorate.Server.Tests.Api.Tenants;

public sealed class UserChurnTests
{
    [Fact]
    public async Task A_deleted_user_leaves_no_counter_of_watches_behind()
    {
        await using TestServer server = await TestServer.StartAsync();
        var users = new Protocol.Auth.AuthClient(server.Channel);
        await users.UserAddAsync(new AuthUserAddRequest { Name = "gone", Options = new() { NoPassword = true } });
        using (WatchStream stream = server.Member.Watches.Open())
        {
            server.Context.Limits.CreateWatch(stream, new WatchCreateRequest { Key = ByteString.CopyFrom(1) }, "gone");
        }

        await Eventually.HoldsAsync(() => Task.FromResult(server.Member.Watches.StreamCount == 0), () => "the stream is open");
        Assert.Equal(1, server.Context.Limits.WatchCounterCount);

        await users.UserDeleteAsync(new AuthUserDeleteRequest { Name = "gone" });

        Assert.Equal(0, server.Context.Limits.WatchCounterCount);
    }
}
