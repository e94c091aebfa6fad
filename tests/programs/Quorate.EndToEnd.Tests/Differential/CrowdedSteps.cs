using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>
/// Generates requests on long stretches of deleted keys, and on leases with many keys, of which a user may write all or nearly
/// all. <see cref="RandomSteps"/> has too few keys for either.
/// </summary>
internal sealed class CrowdedSteps(Random random, State state, GoEtcd go)
{
    private const string User = "u1";
    private const int Keys = 20_000;
    private const int Leases = 3;

    public IEnumerable<Step> Make()
    {
        IEnumerable<Step> setUp =
        [
            Step.Of(null, new AuthUserAddRequest { Name = User, Password = "one", Options = new() },
                (side, request, options) => side.Calls.Auth.UserAddAsync(request, options)),
            Step.Of(null, new AuthRoleAddRequest { Name = User },
                (side, request, options) => side.Calls.Auth.RoleAddAsync(request, options)),
            Step.Of(null, new AuthUserGrantRoleRequest { User = User, Role = User },
                (side, request, options) => side.Calls.Auth.UserGrantRoleAsync(request, options)),
            Grant(0, 9000), Grant(9000, 15_000), Grant(16_000, 19_000),
            .. Enumerable.Range(1, Leases).Select(id => Step.Of(null, new LeaseGrantRequest { ID = id, TTL = 1000 },
                (side, request, options) => side.Calls.Leases.LeaseGrantAsync(request, options))),
            .. RandomUsers.Enabling(),
            .. Enumerable.Range(0, Keys / 100).Select(block => Fill(block * 100, lease: 0)),
        ];
        return setUp.Concat(Enumerable.Range(0, int.MaxValue).Select(_ => Next(random.Next(Keys), random.Next(Leases + 1))));
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"k{number:d5}");

    private static RequestOp Put(int key, long lease) => new() { RequestPut = new PutRequest { Key = Key(key), Lease = lease } };

    private static Step Fill(int from, long lease) => Txn("root", Enumerable.Range(from, 100).Select(key => Put(key, lease)));

    private static Step Txn(string user, params IEnumerable<RequestOp> operations) => Step.Of(user,
        new TxnRequest { Success = { operations } }, (side, request, options) => side.Calls.Kv.TxnAsync(request, options));

    private static Step Grant(int from, int below) => Step.Of(null, new AuthRoleGrantPermissionRequest
    {
        Name = User,
        Perm = new() { PermType = Protocol.Authentication.Permission.Types.Type.Write, Key = Key(from), RangeEnd = Key(below) },
    }, (side, request, options) => side.Calls.Auth.RoleGrantPermissionAsync(request, options));

    private Step Next(int key, long lease) => random.Next(10) switch
    {
        0 => Fill(key, lease),
        1 => Txn("root", Head(key), new RequestOp { RequestDeleteRange = new() { Key = Key(key), RangeEnd = Key(key + 4000) } },
            Head(key)),
        2 => Txn("root", Head(key), Put(key, lease), Head(key)),
        3 or 4 => Txn("root", Head(key)),
        5 when go.JudgesLeases => RandomLeases.KeepAlive(User, [lease]),
        6 when go.JudgesTransactions => Txn(User, Put(key, lease)),
        _ => Step.Of(User, Put(key, lease).RequestPut, (side, request, options) => side.Calls.Kv.PutAsync(request, options)),
    };

    /// <summary>Reads the first or last keys around a key, as locks and queues do, now or a little earlier.</summary>
    private RequestOp Head(int key) => new()
    {
        RequestRange = new RangeRequest
        {
            Key = Key(Math.Max(0, key - random.Next(3000))),
            RangeEnd = Key(key + random.Next(1, 6000)),
            Limit = 2,
            SortOrder = (RangeRequest.Types.SortOrder)random.Next(3),
            MaxCreateRevision = random.Next(3) == 0 ? state.Revision - random.Next(30) : 0,
            Revision = random.Next(3) == 0 ? state.Revision - random.Next(30) : 0,
        },
    };
}
