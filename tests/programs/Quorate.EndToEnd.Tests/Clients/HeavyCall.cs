using Google.Protobuf;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>A call whose request or response is large.</summary>
/// <param name="Method">The name of the gRPC method, with its service.</param>
/// <param name="Path">The method's URL path in the JSON gateway.</param>
/// <param name="Count">How many of these calls are made at once.</param>
/// <param name="Request">Creates the request for a call, given the call's index.</param>
internal sealed record HeavyCall(string Method, string Path, int Count, Func<int, IMessage> Request)
{
    /// <summary>Whether the client withholds the last byte of the request.</summary>
    public bool Stalls { get; init; }

    /// <summary>A setup step that writes the keys which the calls will delete; null if the calls delete no keys.</summary>
    public Func<Task>? PrepareAsync { get; init; }
}
