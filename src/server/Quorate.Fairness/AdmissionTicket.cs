namespace Quorate.Fairness;

/// <summary>The place of one call in the <see cref="AdmissionQueue"/>, whose lock guards it.</summary>
/// <param name="number">Its position in the order of arrival.</param>
internal sealed class AdmissionTicket(AdmissionQueue queue, Reservation room, long bytes, long number) : IDisposable
{
    private TaskCompletionSource? _granted;

    /// <summary>
    /// The ticket's reservation in the pool of the admission queue. It is empty until the ticket is granted, and stays empty if
    /// the ticket is granted without room because it has waited longest.
    /// </summary>
    public Reservation Room => room;

    /// <summary>The bytes of memory that the call expects to need.</summary>
    public long Bytes => bytes;

    public long Number => number;

    /// <summary>The ticket's node in the list of waiting tickets; null if it does not wait.</summary>
    public LinkedListNode<AdmissionTicket>? Place { get; private set; }

    /// <summary>Completes when the ticket is granted or disposed.</summary>
    public Task Granted => _granted?.Task ?? Task.CompletedTask;

    public void Wait(LinkedListNode<AdmissionTicket> place) =>
        (Place, _granted) = (place, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));

    public void EndWait()
    {
        Place = null;
        _granted!.SetResult();
    }

    public void Dispose() => queue.Leave(this);
}
