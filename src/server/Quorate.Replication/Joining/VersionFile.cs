using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Files;

namespace Quorate.Replication.Joining;

/// <summary>
/// The file <c>member/joined-version</c>, with the version that the cluster had when this member joined it. The member needs it
/// at a restart before it has caught up, when its database has no version yet, or an earlier one. A random second line
/// distinguishes this directory from an earlier one of the same member.
/// </summary>
internal sealed class VersionFile(MemberOptions options)
{
    private readonly string _path = $"{options.DataDirectory}/member/joined-version";

    /// <summary>Null if the file is missing or has no version.</summary>
    public Version? Read() => options.Files.ReadLines(_path) is [string version, ..] ? EtcdVersion.ParseMinor(version) : null;

    public string? ReadMark() => options.Files.ReadLines(_path).ElementAtOrDefault(1);

    /// <summary>Must be called before the member starts.</summary>
    public void Write(Version version)
    {
        options.Files.CreateDurableDirectory(DurableDirectories.ParentOf(_path));
        options.Files.WriteLines(_path, version.ToString(2), $"{options.Random.NextInt64():x16}");
    }
}
