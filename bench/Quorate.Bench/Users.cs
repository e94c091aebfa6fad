using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Bench;

internal static class Users
{
    public const string Password = "password";

    /// <summary>Turns authentication on. Each user may read and write the keys that begin with its name and a slash.</summary>
    public static void Enable(ServerUnderTest server, params string[] names)
    {
        foreach (string name in names.Append("root"))
        {
            ByteString prefix = ByteString.CopyFromUtf8($"{name}/");
            ByteString end = Requests.EndOf(prefix);
            var keys = new Permission { PermType = Permission.Types.Type.Readwrite, Key = prefix, RangeEnd = end };
            server.Ask(Requests.Auth + "UserAdd", new AuthUserAddRequest { Name = name, Password = Password });
            server.Ask(Requests.Auth + "RoleAdd", new AuthRoleAddRequest { Name = name });
            server.Ask(Requests.Auth + "RoleGrantPermission", new AuthRoleGrantPermissionRequest { Name = name, Perm = keys });
            server.Ask(Requests.Auth + "UserGrantRole", new AuthUserGrantRoleRequest { User = name, Role = name });
        }

        server.Ask(Requests.Auth + "AuthEnable", new AuthEnableRequest());
    }
}
