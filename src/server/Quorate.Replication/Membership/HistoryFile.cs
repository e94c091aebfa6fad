using System.Text;
using Quorate.Storage.Files;

namespace Quorate.Replication.Membership;

/// <summary>
/// The file <c>member/history</c>. Its first line is the member's <see cref="History"/>. A second line forbids the member to
/// start, and says why. etcd and older versions of Quorate ignore the file.
/// </summary>
/// <param name="memberDirectory">The directory <c>member</c> in the data directory.</param>
internal sealed class HistoryFile(IFileSystem files, string memberDirectory)
{
    private const int MaxLength = 64 * 1024;

    private readonly string _path = $"{memberDirectory}/history";

    /// <summary>Returns the content. The history is null if the file is missing or does not contain one.</summary>
    public (History? History, string? Conflict) Read()
    {
        if (!files.FileExists(_path))
        {
            return default;
        }

        using IFile file = files.Open(_path, OpenMode.Read);
        var content = new byte[Math.Min(file.Length, MaxLength)];
        string[] lines = Encoding.UTF8.GetString(content, 0, file.Read(0, content)).Split('\n', StringSplitOptions.TrimEntries);
        return (History.Parse(lines[0]), lines is [_, { Length: > 0 } conflict, ..] ? conflict : null);
    }

    /// <summary>Replaces the content durably. A crash leaves the old or the new one.</summary>
    /// <param name="history">Null for a member without a history.</param>
    /// <param name="conflict">One line that says why the member must not start again.</param>
    public void Write(History? history, string? conflict = null)
    {
        string temporary = $"{_path}.tmp";
        using (IFile file = files.Open(temporary, OpenMode.Create))
        {
            file.SetLength(0);
            file.Write(0, Encoding.UTF8.GetBytes(conflict is null ? $"{history}\n" : $"{history}\n{conflict}\n"));
            file.Sync();
        }

        files.Move(temporary, _path);
        files.SyncDirectory(memberDirectory);
    }
}
