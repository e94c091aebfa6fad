using System.Collections.Concurrent;
using System.Collections.Immutable;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.Authentication;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// Reads the database file of a restored data directory directly, which is much faster than starting a member on it.
/// </summary>
internal static class RestoredDatabase
{
    private static readonly ConcurrentDictionary<string, string> s_passwords = [];

    /// <param name="hasHistory">If false, there must be one row for each key, and one that raises the revision.</param>
    public static ClusterState Read(string directory, bool hasHistory)
    {
        using Backend backend = Backend.Open(LocalFileSystem.Instance, $"{directory}/member/snap/db");
        var keys = ClusterState.Empty.Keys.ToBuilder();
        long revision = ((byte[][])[MetaKeys.ScheduledCompaction, MetaKeys.FinishedCompaction]).Select(backend.ReadMeta)
            .Max(stored => stored.Length == 0 ? 1 : RevisionKey.Decode(stored).Main);
        foreach ((byte[] row, byte[] value) in backend.ReadAll(Buckets.Key))
        {
            KeyValue pair = KeyValue.Parser.ParseFrom(value);
            revision = Math.Max(revision, RevisionKey.Decode(row).Main);
            keys.Remove(pair.Key.ToStringUtf8());
            if (!RevisionKey.Decode(row).IsTombstone && !pair.Key.IsEmpty)
            {
                keys[pair.Key.ToStringUtf8()] =
                    new(pair.Value.ToStringUtf8(), pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease);
            }
        }

        Assert.True(hasHistory || backend.ReadAll(Buckets.Key).Count == keys.Count + 1, "the database has obsolete rows");
        var leases = backend.ReadAll(Buckets.Lease).Select(row => Protocol.Leases.Lease.Parser.ParseFrom(row.Value))
            .ToImmutableSortedDictionary(lease => lease.ID, lease => lease.TTL);
        return new ClusterState(revision, keys.ToImmutable(), leases, ClusterState.Empty.Accounts.Union(ReadAccounts(backend)));
    }

    private static IEnumerable<string> ReadAccounts(Backend backend)
    {
        List<string> facts = backend.ReadAll(Buckets.Auth).Any(row => row.Key.AsSpan().SequenceEqual("authEnabled"u8)
            && row.Value is [1]) ? [ClusterState.AuthEnabled] : [];
        foreach (User user in backend.ReadAll(Buckets.AuthUsers).Select(row => User.Parser.ParseFrom(row.Value)))
        {
            string name = $"user {user.Name.ToStringUtf8()}";
            string password = s_passwords.GetOrAdd(user.Password.ToStringUtf8(),
                hash => ClusterState.Passwords.First(each => BCrypt.Net.BCrypt.Verify(each, hash)));
            facts.AddRange([name, $"{name} password {password}", .. user.Roles.Select(role => $"{name} has {role}")]);
        }

        foreach (Role role in backend.ReadAll(Buckets.AuthRoles).Select(row => Role.Parser.ParseFrom(row.Value)))
        {
            string name = $"role {role.Name.ToStringUtf8()}";
            facts.AddRange([name, .. role.KeyPermission.Select(each => $"{name} may use {each.Key.ToStringUtf8()}")]);
        }

        return facts;
    }
}
