using Quorate.Fairness;
using Quorate.Server.Replication;

namespace Quorate.Replication.Requests;

/// <summary>Adapts an <see cref="IProposalCallback"/> to the task of a proposal.</summary>
internal sealed class ProposalCallbackAdapter(IProposalCallback callback) : IQueuedCall
{
    public Account? Account => null;

    public bool IsCancelled => callback.IsCancelled;

    public async Task ReportAsync(ValueTask<object> outcome)
    {
        (object? response, Exception? failure) = (null, null);
        try
        {
            response = await outcome.ConfigureAwait(false);
        }
        catch (Exception error)
        {
            failure = error;
        }

        callback.Done(response, failure);
    }
}
