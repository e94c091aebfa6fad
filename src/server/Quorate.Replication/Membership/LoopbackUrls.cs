namespace Quorate.Replication.Membership;

/// <summary>Recognises URLs that other hosts cannot use.</summary>
internal static class LoopbackUrls
{
    public static bool AreOnLoopback(this IEnumerable<string> urls) =>
        urls.All(url => Uri.TryCreate(url, UriKind.Absolute, out Uri? parsed) && parsed.IsLoopback);
}
