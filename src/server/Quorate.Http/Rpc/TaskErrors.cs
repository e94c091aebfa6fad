namespace Quorate.Http.Rpc;

/// <summary>
/// Reads the error of a task without throwing it. Most streams end with an error, sometimes thousands at a time, and throwing
/// each one would cost more than the rest of ending the stream.
/// </summary>
internal static class TaskErrors
{
    /// <summary>Returns the error of a completed task without throwing it; null if the task has succeeded.</summary>
    public static Exception? Of(Task task) => task.IsCanceled ? new OperationCanceledException() : task.Exception?.InnerException;
}
