using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol;

namespace Quorate.Backup.Capture;

/// <summary>Reads the cluster's users, roles and membership from one member, as lines of text that can be compared.</summary>
internal static class AuthAndMembersReader
{
    /// <param name="known">
    /// The result of the previous reading, or null. Users and roles are taken from it if the auth revision has not changed.
    /// </param>
    /// <exception cref="EtcdException">The member was lost, or refuses.</exception>
    public static async Task<AuthAndMembers> ReadAsync(SourceMember source, AuthAndMembers? known, BackupClock clock,
        CancellationToken cancellation)
    {
        BackupTime asked = clock.Now;
        ResponseHeader head = await source.ReadHeadAsync(cancellation).ConfigureAwait(false);
        MemberListResponse members = await source.CallAsync((calls, options) =>
            new Cluster.ClusterClient(calls).MemberListAsync(new MemberListRequest(), options), cancellation)
            .ConfigureAwait(false);
        (bool? isEnabled, ulong revision) = await ReadStatusAsync(source, cancellation).ConfigureAwait(false);
        var read = new AuthAndMembers { AuthRevision = revision, Read = asked.At(head.Revision) };
        read.Lines.AddRange(members.Members.OrderBy(member => member.ID).Select(AuthAndMembersText.Describe));

        // Reuse the known users and roles if the auth revision is the same. Compare the on/off state too, because turning
        // authentication on does not change that revision.
        if (isEnabled is { } isOn && known?.AuthRevision == revision && known.Lines.Contains(AuthAndMembersText.Describe(isOn)))
        {
            read.Lines.AddRange(known.Lines.Where(line => !AuthAndMembersText.IsMember(line)));
            return read;
        }

        if (isEnabled is { } truth)
        {
            read.Lines.Add(AuthAndMembersText.Describe(truth));
        }

        // Several readings are in memory at once, so they share the lines that have not changed.
        HashSet<string> earlier = [.. known?.Lines ?? []];
        await ReadUsersAsync(source, Add, cancellation).ConfigureAwait(false);
        await ReadRolesAsync(source, Add, cancellation).ConfigureAwait(false);
        return read;

        void Add(string line) => read.Lines.Add(earlier.TryGetValue(line, out string? same) ? same : line);
    }

    private static async Task ReadUsersAsync(SourceMember source, Action<string> add, CancellationToken cancellation)
    {
        AuthUserListResponse users = await CallAsync(source, (auth, options) =>
            auth.UserListAsync(new AuthUserListRequest(), options), cancellation).ConfigureAwait(false);
        foreach (string name in users.Users.Order(StringComparer.Ordinal))
        {
            AuthUserGetResponse user = await CallAsync(source, (auth, options) =>
                auth.UserGetAsync(new AuthUserGetRequest { Name = name }, options), cancellation).ConfigureAwait(false);
            add(AuthAndMembersText.DescribeUser(name, user.Roles));
        }
    }

    private static async Task ReadRolesAsync(SourceMember source, Action<string> add, CancellationToken cancellation)
    {
        AuthRoleListResponse roles = await CallAsync(source, (auth, options) =>
            auth.RoleListAsync(new AuthRoleListRequest(), options), cancellation).ConfigureAwait(false);
        foreach (string name in roles.Roles.Order(StringComparer.Ordinal))
        {
            AuthRoleGetResponse role = await CallAsync(source, (auth, options) =>
                auth.RoleGetAsync(new AuthRoleGetRequest { Role = name }, options), cancellation).ConfigureAwait(false);
            add(AuthAndMembersText.DescribeRole(name, role.Perm));
        }
    }

    /// <summary>
    /// Returns whether authentication is on, and the auth revision. etcd 3.4 reports neither, and the result is then null and 0.
    /// </summary>
    private static async Task<(bool? IsEnabled, ulong Revision)> ReadStatusAsync(SourceMember source,
        CancellationToken cancellation)
    {
        try
        {
            AuthStatusResponse status = await CallAsync(source, (auth, options) =>
                auth.AuthStatusAsync(new AuthStatusRequest(), options), cancellation).ConfigureAwait(false);
            return (status.Enabled, status.AuthRevision);
        }
        catch (EtcdException error) when (error.Code == StatusCode.Unimplemented)
        {
            return (null, 0);
        }
    }

    private static Task<T> CallAsync<T>(SourceMember source, Func<Protocol.Auth.AuthClient, CallOptions, AsyncUnaryCall<T>> call,
        CancellationToken cancellation) =>
        source.CallAsync((calls, options) => call(new Protocol.Auth.AuthClient(calls), options), cancellation);
}
