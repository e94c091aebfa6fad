using Quorate.Storage.Files;

namespace Quorate.Replication.Membership;

/// <summary>
/// The file <c>member/history</c>. Its first line is the member's <see cref="Lineage"/>. Further lines are a fence, which
/// a new lineage lifts.
/// </summary>
/// <param name="memberDirectory">The directory <c>member</c> in the data directory.</param>
internal sealed class LineageFile(IFileSystem files, string memberDirectory)
{
    public string Path { get; } = $"{memberDirectory}/history";

    /// <summary>Returns null if the file is missing or does not contain a lineage.</summary>
    public Lineage? Read() => Lineage.Parse(files.ReadLines(Path).FirstOrDefault());

    /// <summary>Returns why the member must not start, and what lifts that; null if it may. 0.3.0 stored no error.</summary>
    public (string Advice, string? Error)? ReadFence() =>
        files.ReadLines(Path) is [_, { Length: > 0 } advice, .. var rest] ? (advice, rest.FirstOrDefault()) : null;

    /// <param name="lineage">Null for a member without a lineage.</param>
    public void Write(Lineage? lineage) => files.WriteLines(Path, $"{lineage}");
}
