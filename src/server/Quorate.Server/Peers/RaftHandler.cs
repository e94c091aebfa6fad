using System.Globalization;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Quorate.Http.Listening;
using Quorate.Raft.Messages;
using Quorate.Replication.Peers;
using static Quorate.Server.Peers.PeerHttpHelpers;

namespace Quorate.Server.Peers;

/// <summary>
/// Handles the HTTP requests with which other members post a Raft message, or open a stream to receive this member's messages
/// (spec 04 §4.1, §4.2).
/// </summary>
internal sealed class RaftHandler(IPeerHandler handler, PeerTransport transport, SenderClusterCheck senders)
{
    public async Task PostMessageAsync(HttpContext context)
    {
        if (!await senders.IsCompatibleAsync(context))
        {
            return;
        }

        senders.RegisterRemote(context);
        Message message;
        try
        {
            message = RaftWire.DecodeMessage(await ReadBodyAsync(context, MaxMessage));
        }
        catch (Exception error) when (error is FormatException or IOException)
        {
            transport.Metrics.PeerReceiveFailures(SenderOf(context)).Add();
            await ErrorAsync(context, 400,
                error is FormatException ? "error unmarshalling raft message" : "error reading raft message");
            return;
        }

        if (!transport.MayReceive(message))
        {
            await ErrorAsync(context, 500, "error processing raft message");
            return;
        }

        transport.Find(message.From)?.NoteContact();
        handler.Receive(TermBoundProposalCodec.FromWire(message));
        context.Response.StatusCode = 204;
    }

    public async Task StreamAsync(HttpContext context, string path)
    {
        context.Response.Headers[PeerHeaders.ServerVersion] = transport.Identity.Version;
        if (!await senders.IsCompatibleAsync(context))
        {
            return;
        }

        string[] parts = path.Split('/');
        if (parts[0] is not ("message" or "msgapp"))
        {
            await ErrorAsync(context, 404, "invalid path");
            return;
        }

        if (parts.Length != 2
            || !ulong.TryParse(parts[1], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong from))
        {
            await ErrorAsync(context, 404, "invalid from");
            return;
        }

        if (handler.IsRemoved(from))
        {
            await ErrorAsync(context, 410, "removed member");
            return;
        }

        if (transport.Find(from) is not { IsRemote: false } peer)
        {
            senders.RegisterRemote(context);
            await ErrorAsync(context, 404, "error sender not found");
            return;
        }

        if (context.Request.Headers[PeerHeaders.RaftTo] != transport.Identity.Id.ToString("x"))
        {
            peer.LogIdMismatch(context.Request.Headers[PeerHeaders.RaftTo].ToString());
            await ErrorAsync(context, 412, "to field mismatch");
            return;
        }

        // Turn off Kestrel's minimum data rate, because the response has no end, and may be idle for a long time.
        if (context.Features.Get<IHttpMinResponseDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = null;
        }

        context.Response.Headers[PeerHeaders.ProposalTerms] = "true";
        await context.Response.StartAsync(context.RequestAborted);
        await context.Response.Body.FlushAsync(context.RequestAborted);
        using OutgoingStream stream = peer.Attach(isAppendStream: parts[0] == "msgapp");
        try
        {
            await stream.RunAsync(context.Response.BodyWriter, context.Features.Get<DirectSocketWriter>(), transport.Time,
                context.RequestAborted);
        }
        catch (TimeoutException)
        {
            peer.SetInactive("the peer is not reading its stream");
            context.Abort();
        }
        finally
        {
            peer.Detach(stream);
        }
    }
}
