using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>Generates random requests on users and roles, mostly sent as root.</summary>
internal sealed class RandomUsers(Random random, State state, RandomKeys keys, GoEtcd go)
{
    public const string RootPassword = "secret";

    private const int MaxGrants = 12;

    private static readonly string[] s_users = ["u1", "u2", "u3"];
    private static readonly string[] s_roles = ["r1", "r2", "r3"];
    private static readonly string[] s_passwords = ["one", "two", ""];
    private static readonly string[] s_hashes = ["QUJD", "QUJD ", "QU\nJD", "QR==", "QQ", "\n"];

    private readonly Dictionary<string, int> _grants = [];

    /// <summary>
    /// Picks the user who sends a request; null for an anonymous request. While auth is disabled, the server ignores the user's
    /// auth token.
    /// </summary>
    public string? Anybody() => random.Next(8) switch
    {
        0 => null,
        < 4 => "root",
        _ => Pick(s_users),
    };

    /// <summary>Enables auth, and tries to log in every user with every password.</summary>
    public static IEnumerable<Step> Enabling()
    {
        yield return Step.Of(null, new AuthUserAddRequest { Name = "root", Password = RootPassword, Options = new() },
            (side, request, options) => side.Calls.Auth.UserAddAsync(request, options));
        yield return Step.Of(null, new AuthUserGrantRoleRequest { User = "root", Role = "root" },
            (side, request, options) => side.Calls.Auth.UserGrantRoleAsync(request, options));
        yield return Step.Of(null, new AuthEnableRequest(),
            (side, request, options) => side.Calls.Auth.AuthEnableAsync(request, options));
        yield return LogIn("root", RootPassword);
        foreach (string user in s_users)
        {
            foreach (string password in s_passwords)
            {
                yield return LogIn(user, password);
            }
        }
    }

    public static Step Disabling() => Step.Of("root", new AuthDisableRequest(),
        (side, request, options) => side.Calls.Auth.AuthDisableAsync(request, options));

    public static Step LogIn(string user, string password) =>
        new($"log in {user} with '{password}'", side => side.LogInAsync(user, password));

    /// <inheritdoc cref="KnownDifferences.RefusesPassword"/>
    private static Step ChangePassword(string? caller, AuthUserChangePasswordRequest change)
    {
        Step Of(AuthUserChangePasswordRequest sent) =>
            Step.Of(caller, sent, (side, request, options) => side.Calls.Auth.UserChangePasswordAsync(request, options));
        return new Step(Of(change).Request, async side => await Of(change).RunAsync(side) is var answer
            && KnownDifferences.RefusesPassword(answer) ? await Of(new() { Name = change.Name }).RunAsync(side) : answer);
    }

    public Step Next()
    {
        ByteString key = keys.Key();
        string? caller = random.Next(6) == 0 ? Anybody() : "root";
        string user = Pick(s_users), role = Pick(s_roles);
        switch (random.Next(15))
        {
            case 0:
                bool hasPassword = random.Next(5) != 0;
                return Step.Of(caller, new AuthUserAddRequest
                {
                    Name = random.Next(10) == 0 ? "" : user,
                    Password = hasPassword ? Pick(s_passwords) : "",
                    Options = new UserAddOptions { NoPassword = !hasPassword },
                }, (side, request, options) => side.Calls.Auth.UserAddAsync(request, options));
            case 1:
                // The user root must survive, because it has to disable auth later. So try to delete root only while auth is
                // enabled, when the server rejects the deletion.
                return Step.Of(caller, new AuthUserDeleteRequest { Name = state.IsAuthOn && random.Next(4) == 0 ? "root" : user },
                    (side, request, options) => side.Calls.Auth.UserDeleteAsync(request, options));
            case 2 when random.Next(3) == 0:
                return ChangePassword(caller, new() { Name = user, HashedPassword = Pick(s_hashes) });
            case 2:
                return ChangePassword(caller, new() { Name = user, Password = Pick(s_passwords) });
            case 3 or 4:
                return Step.Of(caller, new AuthUserGrantRoleRequest { User = user, Role = role },
                    (side, request, options) => side.Calls.Auth.UserGrantRoleAsync(request, options));
            case 5:
                return Step.Of(caller, state.IsAuthOn && random.Next(4) == 0
                    ? new AuthUserRevokeRoleRequest { Name = "root", Role = "root" }
                    : new AuthUserRevokeRoleRequest { Name = user, Role = role },
                    (side, request, options) => side.Calls.Auth.UserRevokeRoleAsync(request, options));
            case 6:
                return Step.Of(caller, new AuthUserGetRequest { Name = user },
                    (side, request, options) => side.Calls.Auth.UserGetAsync(request, options));
            case 7:
                return Step.Of(caller, new AuthUserListRequest(), (side, request, options) =>
                    side.Calls.Auth.UserListAsync(request, options));
            case 8:
                return Step.Of(caller, new AuthRoleAddRequest { Name = random.Next(10) == 0 ? "" : role },
                    (side, request, options) => side.Calls.Auth.RoleAddAsync(request, options));
            case 9:
                return Step.Of(caller, new AuthRoleDeleteRequest { Role = role },
                    (side, request, options) => side.Calls.Auth.RoleDeleteAsync(request, options));
            case 10:
                return Step.Of(caller, new AuthRoleGetRequest { Role = role },
                    (side, request, options) => side.Calls.Auth.RoleGetAsync(request, options));
            case 11:
                return random.Next(2) == 0
                    ? Step.Of(caller, new AuthRoleListRequest(), (side, request, options) =>
                        side.Calls.Auth.RoleListAsync(request, options))
                    : LogIn(user, Pick(s_passwords));
            case 12:
                return Step.Of(caller, new AuthRoleRevokePermissionRequest { Role = role, Key = key, RangeEnd = keys.End(key) },
                    (side, request, options) => side.Calls.Auth.RoleRevokePermissionAsync(request, options));
            default:
                return Grant(caller, role);
        }
    }

    /// <summary>
    /// Grants a role to a user, and adds so many permissions to the role that the order in which the server lists them depends on
    /// its sorting algorithm.
    /// </summary>
    public IEnumerable<Step> ManyGrants()
    {
        string role = Pick(s_roles);
        yield return Step.Of("root", new AuthRoleAddRequest { Name = role },
            (side, request, options) => side.Calls.Auth.RoleAddAsync(request, options));
        yield return Step.Of("root", new AuthUserGrantRoleRequest { User = Pick(s_users), Role = role },
            (side, request, options) => side.Calls.Auth.UserGrantRoleAsync(request, options));
        for (int count = random.Next(20, 70); count > 0; count--)
        {
            yield return Grant("root", role);
        }

        yield return Step.Of("root", new AuthRoleGetRequest { Role = role },
            (side, request, options) => side.Calls.Auth.RoleGetAsync(request, options));
    }

    private Step Grant(string? caller, string role)
    {
        // Go etcd sorts a list of more than twelve permissions differently if it was built with an old Go compiler.
        _grants[role] = _grants.GetValueOrDefault(role) + 1;
        if (_grants[role] > MaxGrants && !go.SortsManyPermissions)
        {
            _grants[role] = 0;
            return Step.Of("root", new AuthRoleDeleteRequest { Role = role },
                (side, request, options) => side.Calls.Auth.RoleDeleteAsync(request, options));
        }

        Permission? permission = random.Next(20) == 0 ? null : Permission(keys.Key());
        return Step.Of(caller, new AuthRoleGrantPermissionRequest { Name = role, Perm = permission },
            (side, request, options) => side.Calls.Auth.RoleGrantPermissionAsync(request, options));
    }

    private Permission Permission(ByteString key) => new()
    {
        PermType = (Permission.Types.Type)keys.Choice(3),
        Key = key,
        RangeEnd = random.Next(6) == 0 ? ByteString.CopyFrom(0) : keys.End(key),
    };

    private string Pick(string[] words) => words[random.Next(words.Length)];
}
