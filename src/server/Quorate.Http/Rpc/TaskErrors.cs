namespace Quorate.Http.Rpc;

/// <summary>Most streams end with an error, thousands at a time. Each throw would cost more than the rest of that.</summary>
internal static class TaskErrors
{
    /// <summary>Returns the error of a completed task without throwing it; null if the task has succeeded.</summary>
    public static Exception? Of(Task task) => task.IsCanceled ? new OperationCanceledException() : task.Exception?.InnerException;
}
