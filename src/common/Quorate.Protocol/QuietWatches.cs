using Google.Protobuf;

namespace Quorate.Protocol;

/// <summary>Puts the messages of quiet.proto into those of the Watch service, and takes them out.</summary>
internal static class QuietWatches
{
    /// <summary>The watch id of a response that carries a list.</summary>
    public const long ResponseId = -2;

    /// <summary>The most watches in one list. Its response then stays below 5 KiB, which the proxy need not budget.</summary>
    public const int MaxPerList = 256;

    public static WatchProgressRequest CreateRequest(IEnumerable<int> clientPorts) =>
        WatchProgressRequest.Parser.ParseFrom(new QuietWatchRequest { ClientPorts = { clientPorts } }.ToByteArray());

    /// <param name="port">The port from which the request has come; null if it has none.</param>
    public static bool AreWanted(WatchProgressRequest request, int? port) =>
        port is not null && QuietWatchRequest.Parser.ParseFrom(request.ToByteArray()).ClientPorts.Contains(port.Value);

    public static QuietWatchList ListOf(WatchResponse response) => QuietWatchList.Parser.ParseFrom(response.ToByteArray());
}
