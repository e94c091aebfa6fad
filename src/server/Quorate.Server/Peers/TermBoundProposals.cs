using Quorate.Raft;

namespace Quorate.Server.Peers;

/// <summary>
/// Sends a proposal that names its term with a message type of its own, which Go members and older releases ignore. One of them
/// may have just replaced the leader's process. It would forward a plain proposal to the next leader, which also gets the repeat.
/// </summary>
internal static class TermBoundProposals
{
    private const MessageType WireType = (MessageType)100;

    public static Message ToWire(Message message) =>
        message is { Type: MessageType.Prop, Term: not 0 } ? WithType(message, WireType) : message;

    public static Message FromWire(Message message) => message.Type == WireType ? WithType(message, MessageType.Prop) : message;

    private static Message WithType(Message proposal, MessageType type) =>
        new() { Type = type, To = proposal.To, From = proposal.From, Term = proposal.Term, Entries = proposal.Entries };
}
