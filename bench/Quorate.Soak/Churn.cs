using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Soak;

/// <summary>
/// Visitors that come and go, each with its own user, role, connection, login, lease, keys and watches. No name is used twice, so
/// that whatever a member keeps of a visitor adds up.
/// </summary>
/// <param name="members">The connections of root.</param>
internal sealed class Churn(Connection[] members)
{
    public const string Root = "root";

    /// <summary>Hashing must not take all the CPU time, and unused tokens must expire early in a run.</summary>
    public static readonly string[] Flags = ["--enable-pprof", "--bcrypt-cost=4", "--auth-token-ttl=60"];

    private const int UsersKept = 20;
    private const int KeysOfVisitor = 4;

    private readonly Random _random = new(1);
    private int _begun;

    public int Visits { get; private set; }

    public async Task EnableAuthenticationAsync()
    {
        await AddUserAsync(members[0].Users, Root);
        await members[0].Users.AuthEnableAsync(new AuthEnableRequest());
        await Task.WhenAll(members.Select(member => member.LogInAsync(Root)));
    }

    public async Task VisitAsync()
    {
        Connection root = members[_begun % members.Length];
        string name = $"visitor{_begun++:D9}";
        await RemoveOldUsersAsync(root.Users);
        await AddUserAsync(root.Users, name);
        using var own = new Connection(root.Address);
        await own.LogInAsync(name);
        long lease = (await own.Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = _random.Next(5, 30) })).ID;
        using var watches = own.Watches.Watch(deadline: Connection.Deadline);
        using var renewals = own.Leases.LeaseKeepAlive(deadline: Connection.Deadline);
        long watch = 0;
        for (int number = 0; number < KeysOfVisitor; number++)
        {
            ByteString key = Bytes($"{name}/{number}"), end = number % 2 == 0 ? ByteString.Empty : Bytes($"{name}/{number + 1}");
            WatchResponse created = await AskAsync(watches, new() { CreateRequest = new() { Key = key, RangeEnd = end } });
            watch = created.Canceled ? throw new IOException(created.CancelReason) : created.WatchId;
            await own.Keys.PutAsync(new PutRequest { Key = key, Value = key, Lease = lease });
            await watches.ResponseStream.MoveNext();
        }

        await AskAsync(renewals, new() { ID = lease });

        // The other half just go, and leave it all to the member.
        if (_random.Next(2) == 0)
        {
            await AskAsync(watches, new() { CancelRequest = new() { WatchId = watch } });
            await renewals.RequestStream.CompleteAsync();
            await own.Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease });
        }

        Visits++;
    }

    private static async Task<TResponse> AskAsync<TRequest, TResponse>(AsyncDuplexStreamingCall<TRequest, TResponse> stream,
        TRequest request) where TResponse : class
    {
        await stream.RequestStream.WriteAsync(request);
        return await stream.ResponseStream.MoveNext() ? stream.ResponseStream.Current : throw new IOException("a stream ended");
    }

    private static async Task AddUserAsync(Auth.AuthClient users, string name)
    {
        var keys = new Permission { PermType = Permission.Types.Type.Readwrite, Key = Bytes(name), RangeEnd = Bytes($"{name}0") };
        await users.UserAddAsync(new AuthUserAddRequest { Name = name, Password = Connection.Password });
        await users.RoleAddAsync(new AuthRoleAddRequest { Name = name });
        await users.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = name, Perm = keys });
        await users.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = name, Role = name });
    }

    /// <summary>Asks the cluster who is there, because a call that timed out may have taken effect.</summary>
    private static async Task RemoveOldUsersAsync(Auth.AuthClient users)
    {
        foreach (string name in Old((await users.RoleListAsync(new AuthRoleListRequest())).Roles))
        {
            await users.RoleDeleteAsync(new AuthRoleDeleteRequest { Role = name });
        }

        foreach (string name in Old((await users.UserListAsync(new AuthUserListRequest())).Users))
        {
            await users.UserDeleteAsync(new AuthUserDeleteRequest { Name = name });
        }

        static IEnumerable<string> Old(IEnumerable<string> names) => names.Except([Root]).Order().SkipLast(UsersKept);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
