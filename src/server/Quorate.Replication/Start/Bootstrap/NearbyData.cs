using System.Text;
using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// Looks for the data of an empty member one folder above and below its data directory. Images differ in where on a volume they
/// keep the data, and a member that founded a cluster beside its own data would look healthy and have no keys.
/// </summary>
internal sealed class NearbyData(MemberOptions options)
{
    /// <summary>Where a host keeps the data that it has set aside on purpose.</summary>
    public const string AsideFolder = "former-member";

    private readonly IFileSystem _files = options.Files;
    private readonly string _own = Path.TrimEndingDirectorySeparator(Path.GetFullPath(options.DataDirectory));

    /// <summary>Returns why this member must not found a cluster; null if no data of a member with its name is found.</summary>
    public BootstrapException? FindRefusal()
    {
        string[] found = [.. ListFolders().Where(folder => ReadName(folder) == options.Name)];
        if (found.Length == 0)
        {
            return null;
        }

        return new BootstrapException($"{_own} has no member, but {options.Name} has data in {string.Join(" and ", found)}")
        {
            Advice = $"set --data-dir to {(found is [string only] ? only : "the one that was last used or restored")}. "
                + "For a new, empty cluster, choose a directory that is not directly above or below that data. "
                + "If you have moved that data there to set it aside, move it one folder further away",
        };
    }

    private List<string> ListFolders()
    {
        List<string> folders = Path.GetDirectoryName(_own) is { } parent ? [parent] : [];
        try
        {
            if (_files.DirectoryExists(_own))
            {
                folders.AddRange(_files.List(_own).Where(name => name != AsideFolder).Select(name => Path.Join(_own, name)));
            }
        }
        catch (IOException)
        {
            // The start fails later if the member cannot use its own directory.
        }

        return folders;
    }

    /// <summary>
    /// Returns the name of the member whose data directory this is; null if it is none, or cannot be read. That member may be
    /// running, so this takes no lock, and reads only a few pages unless the member is too young for its database to name it.
    /// </summary>
    private string? ReadName(string folder)
    {
        string database = $"{folder}/member/snap/db";
        try
        {
            if (!_files.FileExists(database))
            {
                return null;
            }

            ulong id = Metadata.Parser.ParseFrom(WriteAheadLog.ReadMetadata(_files, $"{folder}/member/wal")).NodeID;
            using var file = BoltDatabase.Open(_files, database, new BoltOptions { ReadOnly = true, SkipsFullCheck = true });
            using BoltReadTransaction transaction = file.BeginRead();
            return transaction.Bucket(Buckets.Members) is { } members
                && members.TryGet(Encoding.ASCII.GetBytes($"{id:x}"), out ReadOnlySpan<byte> json)
                && ClusterMember.FromJson(json).Name is { Length: > 0 } name
                ? name : ReadPublishedName($"{folder}/member/wal", id);
        }
        catch (Exception error) when (error is IOException or StorageException or FormatException
            or InvalidProtocolBufferException)
        {
            // Such a folder may belong to another user's member, which must not keep this one from starting.
            return null;
        }
    }

    /// <summary>A member publishes its name in the log before it serves clients.</summary>
    private string? ReadPublishedName(string log, ulong id) => WriteAheadLog.Read(_files, log, default).Entries
        .Where(entry => entry.Type == EntryType.Normal)
        .Select(entry => EntryPayload.ReadMembership(entry.Data)?.ClusterMemberAttrSet)
        .LastOrDefault(published => published?.MemberID == id)?.MemberAttributes?.Name;
}
