using Quorate.Raft.Messages;

namespace Quorate.Server.Peers;

/// <summary>
/// Gives a proposal that is bound to a term its own message type on the wire. The sender repeats such a proposal in a later term,
/// which is safe only because the first copy is dropped outside its own term. Go members and older releases do not know that
/// rule, and one of them may just have replaced the leader's process. It would forward a plain proposal to the next leader, which
/// also gets the repeat, so the write would be applied twice. These programs ignore a message of an unknown type.
/// </summary>
internal static class TermBoundProposalCodec
{
    private const MessageType WireType = (MessageType)100;

    public static Message ToWire(Message message) =>
        message is { Type: MessageType.Prop, Term: not 0 } ? WithType(message, WireType) : message;

    public static Message FromWire(Message message) => message.Type == WireType ? WithType(message, MessageType.Prop) : message;

    private static Message WithType(Message proposal, MessageType type) =>
        new() { Type = type, To = proposal.To, From = proposal.From, Term = proposal.Term, Entries = proposal.Entries };
}
