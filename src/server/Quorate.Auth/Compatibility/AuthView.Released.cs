using Quorate.Protocol.Authentication;

namespace Quorate.Auth;

public sealed partial record AuthView
{
    /// <summary>Returns the number of permissions in all roles of a user; 0 for an unknown user.</summary>
    public int CountPermissions(string user) => Users.TryGetValue(user, out User? found)
        ? found.Roles.Sum(role => Roles.TryGetValue(role, out Role? known) ? known.KeyPermission.Count : 0)
        : 0;
}
