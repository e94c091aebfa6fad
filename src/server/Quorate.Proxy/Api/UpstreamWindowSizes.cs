using System.Runtime.CompilerServices;

namespace Quorate.Proxy.Api;

/// <summary>
/// The HTTP/2 windows of the proxy's streams to members, in bytes. A window is the most that a stream carries per round trip, and
/// also the most that .NET buffers while the proxy does not read.
/// </summary>
internal static class UpstreamWindowSizes
{
    /// <summary>The initial window of an ordinary stream.</summary>
    public const int Narrow = 65_535;

    /// <summary>How far .NET may widen an ordinary stream that is read quickly.</summary>
    public const int Grown = 512 * 1024;

    /// <summary>
    /// The fixed window of the streams in the <see cref="WideWindowConnectionPool"/>. A larger one would not help, because by
    /// default Linux's TCP sends no more than this per round trip.
    /// </summary>
    public const int Wide = 4 * 1024 * 1024;

    private const string Settings = "System.Net.Http.HttpConnectionSettings, System.Net.Http";

    /// <summary>
    /// Limits how far .NET grows the window of any HTTP/2 stream, which by default is 16 MiB. It must be called before the
    /// process makes its first HTTP/2 call.
    /// </summary>
    public static void LimitGrowth() => Environment.SetEnvironmentVariable(
        "DOTNET_SYSTEM_NET_HTTP_SOCKETSHTTPHANDLER_FLOWCONTROL_MAXSTREAMWINDOWSIZE", $"{Grown}");

    /// <summary>
    /// Sets the initial window of a handler's streams. It writes a private field, because the public property refuses a value
    /// above the process-wide limit that <c>LimitGrowth</c> sets. If this version of .NET lacks the field, the window is capped
    /// at that limit.
    /// </summary>
    public static SocketsHttpHandler WithWindow(this SocketsHttpHandler handler, int window)
    {
        try
        {
            InitialWindowOf(SettingsOf(handler)) = window;
        }
        catch (Exception error) when (error is MissingMemberException or TypeLoadException)
        {
            handler.InitialHttp2StreamWindowSize = Math.Min(window, Grown);
        }

        return handler;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_Settings")]
    [return: UnsafeAccessorType(Settings)]
    private static extern object SettingsOf(SocketsHttpHandler handler);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_initialHttp2StreamWindowSize")]
    private static extern ref int InitialWindowOf([UnsafeAccessorType(Settings)] object settings);
}
