using System.Buffers.Text;
using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;

namespace Quorate.Backup.Restore;

/// <summary>
/// The value of --point, with which each further member is restored exactly as the first one was, even if the backup has grown
/// since. It consists of the name of the series and the revision, for people to read, and then the encoded <c>RestorePlan</c>
/// with a checksum that binds it to this backup.
/// </summary>
internal static class RestorePointToken
{
    private const int CheckSize = 5;

    public static string Of(RestorePlan plan, BackupSeries series)
    {
        byte[] bytes = plan.ToByteArray();

        // The checksum includes the name of the plan's last segment. That name contains times in milliseconds, so another backup
        // is very unlikely to have it.
        string last = series.Segments.FirstOrDefault(segment => !segment.IsOld && segment.Number == plan.LastSegment).Name;
        byte[] check = SHA256.HashData([.. bytes, .. System.Text.Encoding.UTF8.GetBytes($"{series.Head.ClusterId} {last}")]);
        return $"{series.Name}.{plan.Revision}.{Base64Url.EncodeToString([.. bytes, .. check.AsSpan(0, CheckSize)])}";
    }

    /// <exception cref="BackupException">The token is mistyped, or belongs to another backup.</exception>
    public static RestorePlan Parse(string token, BackupCatalog catalog)
    {
        try
        {
            if (token.Split('.') is [var name, _, var code] && Base64Url.DecodeFromChars(code) is { Length: > CheckSize } bytes
                && RestorePlan.Parser.ParseFrom(bytes.AsSpan(..^CheckSize)) is var plan && Of(plan, catalog.Find(name)) == token)
            {
                return plan;
            }
        }
        catch (Exception error) when (error is FormatException or InvalidProtocolBufferException)
        {
            // A malformed token gets the same error as a wrong one, below.
        }

        throw BackupException.InvalidArgument("--point is not what a restore from this backup has printed: it is mistyped, or "
            + "this is another backup, or a copy that lacks the newest files");
    }
}
