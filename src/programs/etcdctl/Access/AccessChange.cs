using System.Security.Cryptography;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Access;

/// <summary>A change of users, roles or limits that takes one call.</summary>
internal closed record AccessChange
{
    /// <summary>A verb for the plan, such as "create" or "revoke".</summary>
    public abstract string Action { get; }

    /// <summary>What is changed, without its old or new value. No two changes of a plan have the same subject.</summary>
    public abstract string Subject { get; }

    /// <summary>The old and the new value, if the subject has one.</summary>
    public virtual string Values => "";

    public abstract Task SendAsync(EtcdClient client);

    public sealed override string ToString() => ToString(Action);

    /// <summary>Returns the line of a plan, with a word of the caller's choice in place of the action.</summary>
    public string ToString(string action) => $"{action,-8}{Subject}{(Values.Length > 0 ? ": " : "")}{Values}";

    /// <param name="Exists">Whether the user is added, rather than deleted.</param>
    public sealed record User(string Name, bool Exists) : AccessChange
    {
        /// <summary>The roles that a deleted user has had.</summary>
        public IReadOnlyCollection<string> Roles { get; init; } = [];

        public override string Action => Exists ? "create" : "delete";

        public override string Subject => $"user {GoText.Quote(Name)}";

        public override string Values => string.Join(", ", Roles.Select(role => $"role {GoText.Quote(role)}"));

        // With an empty password anybody could log in, and a user who is added without one can never get one.
        public override Task SendAsync(EtcdClient client) =>
            Exists ? client.AddUserAsync(Name, RandomNumberGenerator.GetHexString(64)) : client.DeleteUserAsync(Name);
    }

    /// <param name="Exists">Whether the role is added, rather than deleted.</param>
    public sealed record Role(string Name, bool Exists) : AccessChange
    {
        public override string Action => Exists ? "create" : "delete";

        public override string Subject => $"role {GoText.Quote(Name)}";

        public override Task SendAsync(EtcdClient client) => Exists ? client.AddRoleAsync(Name) : client.DeleteRoleAsync(Name);
    }

    public sealed record Membership(string UserName, string RoleName, bool IsGranted) : AccessChange
    {
        public override string Action => IsGranted ? "grant" : "revoke";

        public override string Subject => $"user {GoText.Quote(UserName)}, role {GoText.Quote(RoleName)}";

        public override Task SendAsync(EtcdClient client) =>
            IsGranted ? client.GrantRoleAsync(UserName, RoleName) : client.RevokeRoleAsync(UserName, RoleName);
    }

    public sealed record Permission(string RoleName, KeyRange Range, Rights Before, Rights After) : AccessChange
    {
        public Rights Gained => After & ~Before;

        public Rights Lost => Before & ~After;

        public override string Action => (Before, After) switch
        {
            (Rights.None, _) => "grant",
            (_, Rights.None) => "revoke",
            _ => "update",
        };

        public override string Subject => $"role {GoText.Quote(RoleName)}, {AccessText.Of(Range)}";

        public override string Values =>
            string.Join(" -> ", ((Rights[])[Before, After]).Where(rights => rights != Rights.None).Select(AccessText.Of));

        public override Task SendAsync(EtcdClient client) => After == Rights.None ? client.RevokePermissionAsync(RoleName, Range)
            : client.GrantPermissionAsync(RoleName, Range, After.HasFlag(Rights.Read), After.HasFlag(Rights.Write));
    }

    /// <param name="Before">The old maximum; null for a new limit.</param>
    /// <param name="After">The new maximum; null to delete the limit.</param>
    public sealed record Limit(LimitName Name, long? Before, long? After) : AccessChange
    {
        public override string Action => (Before, After) switch
        {
            (null, _) => "create",
            (_, null) => "delete",
            _ => "update",
        };

        public override string Subject => $"limit of {Name.SubjectKind} {GoText.Quote(Name.Subject.Span)}, {Name.KindText}";

        public override string Values =>
            string.Join(" -> ", ((long?[])[Before, After]).OfType<long>().Select(max => AccessText.Of(Name.Kind, max)));

        public override Task SendAsync(EtcdClient client) => After is { } max
            ? client.SetLimitAsync(Name.Kind, EtcdBytes.Of(Name.Subject), max)
            : client.DeleteLimitAsync(Name.Kind, EtcdBytes.Of(Name.Subject));
    }
}
