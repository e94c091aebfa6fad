using Quorate.Storage.Files;

namespace Quorate.Replication.Membership;

/// <summary>
/// The empty file <c>member/v2-ignored</c>. It records that the member has ignored <see cref="V2Keys"/> while it served. To
/// refuse its next start would save no data then, and would hit all members of Quorate at once.
/// </summary>
internal sealed class V2LossFile(IFileSystem files, string dataDirectory)
{
    private readonly string _path = $"{dataDirectory}/member/v2-ignored";

    public bool Exists => files.FileExists(_path);

    public void Create() => files.WriteLines(_path);
}
