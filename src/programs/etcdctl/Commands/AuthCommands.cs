using Google.Protobuf;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "auth", "user" and "role" (spec 07 §10).</summary>
internal static class AuthCommands
{
    private static readonly Flag<bool> s_detail = Flag.Boolean("detail", "Also print the permissions of each role");
    private static readonly Flag<bool> s_interactive = Flag.Boolean("interactive",
        "Ask for the password twice; with --interactive=false, read it from one line of standard input", initial: true);
    private static readonly Flag<string> s_newUserPassword = Flag.Text("new-user-password", "",
        "Password of the new user; ignored with --no-password");
    private static readonly Flag<bool> s_noPassword = Flag.Boolean("no-password",
        "Create a user without a password, who authenticates by the common name or the URI of a TLS client certificate");
    private static readonly Flag<bool> s_prefix = Flag.Boolean("prefix",
        "The permission covers all keys that begin with the given key");
    private static readonly Flag<bool> s_fromKey = Flag.Boolean("from-key",
        "The permission covers the given key and all keys after it, in byte order");

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("auth enable", "", "Enables authentication. The user root must exist", "etcdctl auth enable", _ => { }, EnableAsync),
        new("auth disable", "", "Disables authentication", "etcdctl --user=root:secret auth disable", _ => { }, DisableAsync),
        new("auth status", "",
            "Prints whether authentication is enabled. Needs a member at version 3.5 or later",
            "etcdctl auth status", _ => { }, StatusAsync),
        PrefixCommands.Create("auth export", "[options]",
            "Writes the users, roles, permissions and limits as JSON, sorted and readable in a diff. It has no passwords",
            "etcdctl auth export --out access.json", AuthExportCommand.Flags, AuthExportCommand.RunAsync),
        PrefixCommands.Create("auth import", "<file> [options]",
            "Gives the users and roles in a file from \"auth export\" exactly their listed rights and limits, after showing the "
            + "planned changes. Access that both states allow is never interrupted. The file - is standard input",
            "etcdctl auth import access.json --dry-run", AuthImportCommand.Flags,
            context => new AuthImportCommand(context).RunAsync()),
        new("user add", "<user name or user:password> [options]", "Adds a user", "etcdctl user add alice:secret",
            UserAddFlags, UserAddAsync),
        new("user delete", "<user name>", "Deletes a user", "etcdctl user delete alice", _ => { }, UserDeleteAsync),
        new("user get", "<user name> [options]", "Prints the roles of a user", "etcdctl user get alice --detail",
            flags => flags.Add(s_detail),
            UserGetAsync),
        new("user list", "", "Lists all users", "etcdctl user list", _ => { }, UserListAsync),
        new("user passwd", "<user name> [options]", "Changes the password of a user", "etcdctl user passwd alice",
            flags => PasswordFlag(flags), PasswordAsync),
        new("user grant-role", "<user name> <role name>", "Grants a role to a user", "etcdctl user grant-role alice reader",
            _ => { }, GrantRoleAsync),
        new("user revoke-role", "<user name> <role name>", "Revokes a role from a user", "etcdctl user revoke-role alice reader",
            _ => { }, RevokeRoleAsync),
        new("role add", "<role name>", "Adds a role", "etcdctl role add reader", _ => { }, RoleAddAsync),
        new("role delete", "<role name>", "Deletes a role", "etcdctl role delete reader", _ => { }, RoleDeleteAsync),
        new("role get", "<role name>", "Prints the permissions of a role", "etcdctl role get reader", _ => { }, RoleGetAsync),
        new("role list", "", "Lists all roles", "etcdctl role list", _ => { }, RoleListAsync),
        new("role grant-permission", "<role name> <permission type> <key> [endkey] [options]",
            "Grants a role the permission read, write or readwrite on a key or a range of keys",
            "etcdctl role grant-permission reader read --prefix dir/", RangeFlags, GrantAsync),
        new("role revoke-permission", "<role name> <key> [endkey] [options]",
            "Revokes a role's permission on a key or a range of keys",
            "etcdctl role revoke-permission reader --prefix dir/", RangeFlags, RevokeAsync),
    ];

    private static async Task<int> EnableAsync(CtlContext context)
    {
        Require(context, 0, "auth enable command does not accept any arguments");
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        try
        {
            await client.CallAsync((calls, options) => new Auth.AuthClient(calls)
                .AuthEnableAsync(new AuthEnableRequest(), options), isRead: false).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.RootRoleNotGranted)
        {
            await client.CallAsync((calls, options) => new Auth.AuthClient(calls)
                .RoleAddAsync(new AuthRoleAddRequest { Name = "root" }, options), isRead: false).ConfigureAwait(false);
            await client.CallAsync((calls, options) => new Auth.AuthClient(calls)
                .UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, options), isRead: false)
                .ConfigureAwait(false);
            await client.CallAsync((calls, options) => new Auth.AuthClient(calls)
                .AuthEnableAsync(new AuthEnableRequest(), options), isRead: false).ConfigureAwait(false);
        }

        context.Printer.Line("Authentication Enabled");
        return ExitCodes.Success;
    }

    private static async Task<int> DisableAsync(CtlContext context)
    {
        Require(context, 0, "auth disable command does not accept any arguments");
        await CallAsync(context, (auth, options) => auth.AuthDisableAsync(new AuthDisableRequest(), options))
            .ConfigureAwait(false);
        context.Printer.Line("Authentication Disabled");
        return ExitCodes.Success;
    }

    private static async Task<int> StatusAsync(CtlContext context)
    {
        Require(context, 0, "auth status command does not accept any arguments");
        AuthStatusResponse response = await CallAsync(context, (auth, options) =>
            auth.AuthStatusAsync(new AuthStatusRequest(), options)).ConfigureAwait(false);
        context.Printer.Print(response, () =>
        {
            context.Printer.Line($"Authentication Status: {(response.Enabled ? "true" : "false")}");
            context.Printer.Line($"AuthRevision: {response.AuthRevision}");
        },
        json => json.Object(() =>
        {
            json.Header("header", response.Header);
            json.Truth("enabled", response.Enabled);
            json.Number("authRevision", response.AuthRevision);
        }));
        return ExitCodes.Success;
    }

    private static FlagSet PasswordFlag(FlagSet flags) => flags.Add(s_interactive);

    private static void UserAddFlags(FlagSet flags) => PasswordFlag(flags).Add(s_newUserPassword, s_noPassword);

    private static async Task<int> UserAddAsync(CtlContext context)
    {
        IReadOnlyList<string> names = Require(context, 1, "user add command requires user name as its argument");
        string name = names[0], password = "";
        var request = new AuthUserAddRequest { Options = new UserAddOptions() };
        if (context.Flags.Get(s_noPassword))
        {
            request.Options.NoPassword = true;
        }
        else if (context.Flags.Get(s_newUserPassword).Length > 0)
        {
            password = context.Flags.Get(s_newUserPassword);
        }
        else if (name.Contains(':', StringComparison.Ordinal) && name.Split(':')[0] is not ("spiffe" or "https" or "urn"))
        {
            // This is NAME:PASSWORD. Split in that way, a URI would create a user such as "spiffe" with a known password.
            string[] parts = name.Split(':', 2);
            (name, password) = (parts[0], parts[1]);
            if (name.Length == 0)
            {
                throw CommandException.BadArguments("empty user name is not allowed");
            }
        }
        else
        {
            password = NewPassword(context, name);
        }

        request.Name = name;
        request.Password = password;
        AuthUserAddResponse response = await CallAsync(context, (auth, options) => auth.UserAddAsync(request, options))
            .ConfigureAwait(false);
        Print(context, response, response.Header, $"User {name} created");
        return ExitCodes.Success;
    }

    private static async Task<int> PasswordAsync(CtlContext context)
    {
        IReadOnlyList<string> names = Require(context, 1, "user passwd command requires user name as its argument");
        var request = new AuthUserChangePasswordRequest { Name = names[0], Password = NewPassword(context, names[0]) };
        if (request.Password.Length == 0)
        {
            throw CommandException.BadArguments("empty password");
        }

        AuthUserChangePasswordResponse response = await CallAsync(context, (auth, options) =>
            auth.UserChangePasswordAsync(request, options)).ConfigureAwait(false);
        Print(context, response, response.Header, "Password updated");
        return ExitCodes.Success;
    }

    private static async Task<int> UserDeleteAsync(CtlContext context)
    {
        IReadOnlyList<string> names = Require(context, 1, "user delete command requires user name as its argument");
        var request = new AuthUserDeleteRequest { Name = names[0] };
        AuthUserDeleteResponse response = await CallAsync(context, (auth, options) => auth.UserDeleteAsync(request, options))
            .ConfigureAwait(false);
        Print(context, response, response.Header, $"User {names[0]} deleted");
        return ExitCodes.Success;
    }

    private static async Task<int> GrantRoleAsync(CtlContext context)
    {
        IReadOnlyList<string> names = Require(context, 2,
            "user grant command requires user name and role name as its argument");
        var request = new AuthUserGrantRoleRequest { User = names[0], Role = names[1] };
        AuthUserGrantRoleResponse response = await CallAsync(context, (auth, options) =>
            auth.UserGrantRoleAsync(request, options)).ConfigureAwait(false);
        Print(context, response, response.Header, $"Role {names[1]} is granted to user {names[0]}");
        return ExitCodes.Success;
    }

    private static async Task<int> RevokeRoleAsync(CtlContext context)
    {
        IReadOnlyList<string> names = Require(context, 2,
            "user revoke-role requires user name and role name as its argument");
        var request = new AuthUserRevokeRoleRequest { Name = names[0], Role = names[1] };
        AuthUserRevokeRoleResponse response = await CallAsync(context, (auth, options) =>
            auth.UserRevokeRoleAsync(request, options)).ConfigureAwait(false);
        Print(context, response, response.Header, $"Role {names[1]} is revoked from user {names[0]}");
        return ExitCodes.Success;
    }

    private static async Task<int> RoleAddAsync(CtlContext context)
    {
        IReadOnlyList<string> names = Require(context, 1, "role add command requires role name as its argument");
        var request = new AuthRoleAddRequest { Name = names[0] };
        AuthRoleAddResponse response = await CallAsync(context, (auth, options) => auth.RoleAddAsync(request, options))
            .ConfigureAwait(false);
        Print(context, response, response.Header, $"Role {names[0]} created");
        return ExitCodes.Success;
    }

    private static async Task<int> RoleDeleteAsync(CtlContext context)
    {
        IReadOnlyList<string> names = Require(context, 1, "role delete command requires role name as its argument");
        var request = new AuthRoleDeleteRequest { Role = names[0] };
        AuthRoleDeleteResponse response = await CallAsync(context, (auth, options) => auth.RoleDeleteAsync(request, options))
            .ConfigureAwait(false);
        Print(context, response, response.Header, $"Role {names[0]} deleted");
        return ExitCodes.Success;
    }

    private static async Task<int> UserGetAsync(CtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("user get command requires user name as its argument");
        }

        string name = context.Arguments[0];
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        AuthUserGetResponse response = await client
            .CallAsync((calls, options) => new Auth.AuthClient(calls)
                .UserGetAsync(new AuthUserGetRequest { Name = name }, options), isRead: true).ConfigureAwait(false);
        Printer printer = context.Printer;
        if (context.Flags.Get(s_detail))
        {
            printer.Line($"User: {name}");
            foreach (string role in response.Roles)
            {
                printer.Line("");
                AuthRoleGetResponse found = await client
                    .CallAsync((calls, options) => new Auth.AuthClient(calls)
                        .RoleGetAsync(new AuthRoleGetRequest { Role = role }, options), isRead: true).ConfigureAwait(false);
                Print(printer, role, found);
            }

            return ExitCodes.Success;
        }

        printer.Print(response, () =>
        {
            printer.Line($"User: {name}");
            printer.ExactLine("Roles:" + string.Concat(response.Roles.Select(role => $" {role}")));
        },
        json => json.Object(() =>
        {
            json.Header("header", response.Header);
            json.Texts("roles", response.Roles);
        }));
        return ExitCodes.Success;
    }

    private static async Task<int> UserListAsync(CtlContext context)
    {
        Require(context, 0, "user list command requires no arguments");
        AuthUserListResponse response = await CallAsync(context, (auth, options) =>
            auth.UserListAsync(new AuthUserListRequest(), options)).ConfigureAwait(false);
        context.Printer.Print(response, () =>
        {
            foreach (string user in response.Users)
            {
                context.Printer.ExactLine(user);
            }
        },
        json => json.Object(() =>
        {
            json.Header("header", response.Header);
            json.Texts("users", response.Users);
        }));
        return ExitCodes.Success;
    }

    private static async Task<int> RoleListAsync(CtlContext context)
    {
        Require(context, 0, "role list command requires no arguments");
        AuthRoleListResponse response = await CallAsync(context, (auth, options) =>
            auth.RoleListAsync(new AuthRoleListRequest(), options)).ConfigureAwait(false);
        context.Printer.Print(response, () =>
        {
            foreach (string role in response.Roles)
            {
                context.Printer.ExactLine(role);
            }
        },
        json => json.Object(() =>
        {
            json.Header("header", response.Header);
            json.Texts("roles", response.Roles);
        }),
        () =>
        {
            context.Printer.HeaderFields(response.Header);
            context.Printer.Line("\"Roles\" :" + string.Concat(response.Roles.Select(role => $" {GoText.Quote(role)}")));
        });
        return ExitCodes.Success;
    }

    private static async Task<int> RoleGetAsync(CtlContext context)
    {
        IReadOnlyList<string> names = Require(context, 1, "role get command requires role name as its argument");
        AuthRoleGetResponse response = await CallAsync(context, (auth, options) =>
            auth.RoleGetAsync(new AuthRoleGetRequest { Role = names[0] }, options)).ConfigureAwait(false);
        Print(context.Printer, names[0], response);
        return ExitCodes.Success;
    }

    private static void Print(Printer printer, string role, AuthRoleGetResponse response) => printer.Print(response, () =>
    {
        printer.Line($"Role {role}");
        foreach ((string title, Permission.Types.Type type) in ((string, Permission.Types.Type)[])
            [("Read", Permission.Types.Type.Read), ("Write", Permission.Types.Type.Write)])
        {
            printer.Line($"KV {title}:");
            foreach (Permission permission in response.Perm.Where(each =>
                each.PermType == type || each.PermType == Permission.Types.Type.Readwrite))
            {
                printer.ExactLine("\t" + RangeText(permission.Key, permission.RangeEnd));
            }
        }
    },
    json => json.Object(() =>
    {
        json.Header("header", response.Header);
        if (response.Perm.Count > 0)
        {
            json.Name("perm").Array(response.Perm, json.Permission);
        }
    }),
    () =>
    {
        printer.HeaderFields(response.Header);
        foreach (Permission permission in response.Perm)
        {
            printer.Field("PermType", $" {permission.PermType.ToString().ToUpperInvariant()}");
            printer.QuotedField("Key", permission.Key.Span);
            printer.QuotedField("RangeEnd", permission.RangeEnd.Span);
        }
    });

    private static string RangeText(ByteString key, ByteString end)
    {
        string start = key.ToStringUtf8();
        if (end.IsEmpty)
        {
            return start;
        }

        if (end.Span is [0])
        {
            return $"[{start}, <open ended>";
        }

        bool isPrefix = !key.IsEmpty && ByteString.CopyFrom(KeyRanges.EndOfPrefix(key.Span)) == end;
        return $"[{start}, {end.ToStringUtf8()})" + (isPrefix ? $" (prefix {start})" : "");
    }

    private static void RangeFlags(FlagSet flags) => flags.Add(s_prefix, s_fromKey);

    private static async Task<int> GrantAsync(CtlContext context)
    {
        if (context.Arguments.Count < 3)
        {
            throw CommandException.BadArguments(
                "role grant command requires role name, permission type, and key [endkey] as its argument");
        }

        Permission.Types.Type type = context.Arguments[1].ToUpperInvariant() switch
        {
            "READ" => Permission.Types.Type.Read,
            "WRITE" => Permission.Types.Type.Write,
            "READWRITE" => Permission.Types.Type.Readwrite,
            _ => throw CommandException.BadArguments($"invalid permission type: {context.Arguments[1]}"),
        };
        (ByteString key, ByteString end) = RangeOf(context, 2);
        var request = new AuthRoleGrantPermissionRequest
        {
            Name = context.Arguments[0],
            Perm = new Permission { PermType = type, Key = key, RangeEnd = end }
        };
        AuthRoleGrantPermissionResponse response = await CallAsync(context, (auth, options) =>
            auth.RoleGrantPermissionAsync(request, options)).ConfigureAwait(false);
        Print(context, response, response.Header, $"Role {context.Arguments[0]} updated");
        return ExitCodes.Success;
    }

    private static async Task<int> RevokeAsync(CtlContext context)
    {
        if (context.Arguments.Count < 2)
        {
            throw CommandException.BadArguments(
                "role revoke-permission command requires role name and key [endkey] as its argument");
        }

        (ByteString key, ByteString end) = RangeOf(context, 1);
        string role = context.Arguments[0], typed = context.Arguments[1];
        var request = new AuthRoleRevokePermissionRequest { Role = role, Key = key, RangeEnd = end };
        AuthRoleRevokePermissionResponse response = await CallAsync(context, (auth, options) =>
            auth.RoleRevokePermissionAsync(request, options)).ConfigureAwait(false);
        string keys = end.Span switch
        {
            [] => $"key {typed}",
            [0] => $"range [{typed}, <open ended>",
            _ => $"range [{typed}, {end.ToStringUtf8()})",
        };
        Print(context, response, response.Header, $"Permission of {keys} is revoked from role {role}");
        return ExitCodes.Success;
    }

    private static (ByteString Key, ByteString End) RangeOf(CtlContext context, int place)
    {
        bool prefix = context.Flags.Get(s_prefix), fromKey = context.Flags.Get(s_fromKey);
        if (prefix && fromKey)
        {
            throw CommandException.BadArguments("--from-key and --prefix flags are mutually exclusive");
        }

        KeyCommands.RefuseSurplus(context.Arguments, place + 2);
        string? end = context.Arguments.Count > place + 1 ? context.Arguments[place + 1] : null;
        if (end is not null && (prefix || fromKey))
        {
            throw CommandException.BadArguments($"unexpected endkey argument with {(prefix ? "--prefix" : "--from-key")} flag");
        }

        ByteString key = ByteString.CopyFrom(GoText.ToBytes(context.Arguments[place]));
        ByteString rangeEnd = ByteString.CopyFrom(GoText.ToBytes(end ?? ""));
        if (fromKey || prefix)
        {
            rangeEnd = fromKey ? ByteString.CopyFrom(0) : ByteString.CopyFrom(KeyRanges.EndOfPrefix(key.Span));
        }

        return (key.IsEmpty ? ByteString.CopyFrom(0) : key, rangeEnd);
    }

    private static string NewPassword(CtlContext context, string name)
    {
        if (!context.Flags.Get(s_interactive))
        {
            // As in etcd, white space around the password does not count. The "echo" of Windows adds a space before a pipe.
            return Input.ReadLine(out _).Trim();
        }

        string password = Passwords.Ask($"Password of {name}: ");
        if (password.Length == 0)
        {
            throw CommandException.BadArguments("empty password");
        }

        return Passwords.Ask($"Type password of {name} again for confirmation: ") == password
            ? password
            : throw CommandException.BadArguments("given passwords are different");
    }

    /// <summary>
    /// Returns the command's arguments if there are exactly <c>count</c>; otherwise throws a usage error with the given message.
    /// </summary>
    private static IReadOnlyList<string> Require(CtlContext context, int count, string error) =>
        context.Arguments.Count == count ? context.Arguments : throw CommandException.BadArguments(error);

    private static Task<T> CallAsync<T>(CtlContext context,
        Func<Auth.AuthClient, Grpc.Core.CallOptions, Grpc.Core.AsyncUnaryCall<T>> call) =>
        context.CallAsync((calls, options) => call(new Auth.AuthClient(calls), options));

    private static void Print(CtlContext context, IMessage message, ResponseHeader header, string line) =>
        context.Printer.Print(message, () => context.Printer.Line(line), json =>
            json.Object(() => json.Header("header", header)), () => context.Printer.HeaderFields(header));
}
