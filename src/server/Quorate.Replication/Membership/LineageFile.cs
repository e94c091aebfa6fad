using System.Text;
using Quorate.Storage.Files;

namespace Quorate.Replication.Membership;

/// <summary>
/// The file <c>member/history</c>. Its five lines are the lineage, a remedy, an error, the lineage's ancestors, and a checksum.
/// The remedy and the error are empty unless the member is fenced, which means that it must not start. A fence also has
/// <see cref="FenceMark"/> before its remedy and as a sixth line. Releases before 0.6.0 wrote one, two or three lines.
/// </summary>
/// <param name="memberDirectory">The directory <c>member</c> in the data directory.</param>
internal sealed class LineageFile(IFileSystem files, string memberDirectory)
{
    private const string ChecksumLabel = "crc32c ";

    /// <summary>
    /// Tells a damaged fence from arbitrary garbage. It is written twice, so that one copy survives if either end of the file is
    /// lost. Earlier releases take the first copy for a part of the remedy, and ignore the second.
    /// </summary>
    private const string FenceMark = "[fenced]";

    /// <summary>
    /// Releases up to 0.11.0 wrote no mark, but each of their fences has at least two of these phrases. The list describes those
    /// files, and does not follow the wording of today's errors.
    /// </summary>
    private static readonly string[] s_wordsOfOldFences =
        ["--force-new-cluster", "`etcdutl recover", "`etcdctl member", "second cluster", "lineage mismatch", "superseded by"];

    private readonly MarkerFile _file = new(files, memberDirectory, "history");

    public bool Exists => _file.Exists;

    public bool IsDamaged => _file.IsTruncated || !IsIntact(_file.Read());

    /// <summary>Returns null if the file is missing, does not begin with a whole lineage, or contradicts its checksum.</summary>
    public Lineage? Read()
    {
        string[] lines = _file.Read();
        if (lines is [var lineage, _, _, var ancestors, var last, ..] && last.StartsWith(ChecksumLabel, StringComparison.Ordinal))
        {
            return IsIntact(lines) ? Lineage.Parse(lineage, ancestors) : null;
        }

        return _file.IsTruncated ? null : Lineage.Parse(lines.FirstOrDefault());
    }

    /// <summary>
    /// Returns the stored fence: the remedy, and the error that says why the member must not start. Returns null if there is no
    /// fence. The error is null in files of release 0.3.0, which stored only the remedy. If the file is damaged but still has
    /// a sign of a fence, a general remedy and error are returned.
    /// </summary>
    public (string Advice, string? Error)? ReadFence() => _file.Read() switch
    {
        [_, { Length: > 0 } advice, .. var rest] lines when IsIntact(lines) => (WithoutMark(advice), rest.FirstOrDefault()),
        var lines when lines.Any(line => HasMark(line) || HasOldWords(line)) => (
            "replace this member. If it has the only copy of the data, see `etcdutl recover --help`",
            $"{_file.Path} is damaged, and has a part of a reason why this member must not run"),
        _ => null,
    };

    /// <summary>
    /// Replaces the file. With a remedy and an error, it fences the member; without them, it lifts any existing fence.
    /// </summary>
    /// <param name="lineage">Null for a member without a lineage.</param>
    public void Write(Lineage? lineage, string advice = "", string error = "")
    {
        bool isFence = advice.Length > 0;
        string[] lines = [$"{lineage}", isFence ? $"{FenceMark} {advice}" : "", error, $"{lineage?.AncestorsText}"];
        lines = Array.ConvertAll(lines, line => line.ReplaceLineEndings(" ").Trim());
        string[] end = isFence ? [FenceMark] : [];
        _file.Write([.. lines, ChecksumOf(lines), .. end]);
    }

    private static bool HasMark(string line) => line.Contains(FenceMark, StringComparison.Ordinal);

    private static string WithoutMark(string advice) =>
        advice.StartsWith(FenceMark, StringComparison.Ordinal) ? advice[FenceMark.Length..].TrimStart() : advice;

    private static bool HasOldWords(string line) =>
        s_wordsOfOldFences.Any(words => line.Contains(words, StringComparison.Ordinal));

    private static bool IsIntact(string[] lines) => lines switch
    {
        [_, _, _, _, var checksum, ..] => checksum == ChecksumOf(lines[..4]),
        [{ Length: > 0 } first, ..] when Lineage.Parse(first) is null => false,

        // Only a release before 0.6.0 wrote a fence without a checksum.
        _ => lines.Length < 2 || (HasOldWords(lines[1]) && !HasMark(lines[1])),
    };

    private static string ChecksumOf(string[] lines) =>
        $"{ChecksumLabel}{Crc32C.Update(0, Encoding.UTF8.GetBytes(string.Join('\n', lines))):x8}";
}
